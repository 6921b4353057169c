package client

import (
	"cmp"
	"context"
	"errors"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The kinds of groups, which Kafka's tools call types.
const (
	GroupClassic  = "classic"  // members rebalance with JoinGroup and SyncGroup; also this client's groups
	GroupConsumer = "consumer" // the coordinator assigns the partitions (KIP-848)
	GroupShare    = "share"    // members share partitions, through a queue on each topic (KIP-932)
)

// ShareTransport is the optional part of a Transport that manages the progress of share groups.
type ShareTransport interface {
	// ShareOffsets lists the partitions of a share group, ascending.
	ShareOffsets(ctx context.Context, group string) ([]ShareOffset, error)
	// SetShareOffsets sets start offsets; one error for each, in their order.
	SetShareOffsets(ctx context.Context, group string, starts []GroupOffset) ([]error, error)
	// DeleteShareOffsets removes topics from a share group; one error for each, in their order.
	DeleteShareOffsets(ctx context.Context, group string, topics []string) ([]error, error)
}

// ShareOffset is the progress of a share group in one partition. With Err, only the partition is known.
type ShareOffset struct {
	TopicPartition
	Start    record.Offset // every record before it is done; -1 if the group has no state there yet
	End      record.Offset
	Lag      int64 // records that are not done, including those in flight
	InFlight int64 // delivered and not done

	GivenUp, Dropped, Removed int64 // as in QueueCounts

	Err error
}

// ShareOffsets returns the progress of a share group, ascending by topic and partition.
func (c *Client) ShareOffsets(ctx context.Context, group string) ([]ShareOffset, error) {
	return callAdmin(ctx, c, c.shareGroups, func(t ShareTransport) ([]ShareOffset, error) { return t.ShareOffsets(ctx, group) })
}

// SetShareOffsets sets start offsets of a share group without members, and creates the group if it does not exist. All records from
// there on are delivered anew. Errors: fault.NonEmptyGroup, fault.GroupIDNotFound for a group of another kind, and that of the first
// failed partition as a *PartitionError.
func (c *Client) SetShareOffsets(ctx context.Context, group string, starts ...GroupOffset) error {
	at := func(i int) (TopicPartition, record.Offset) { return starts[i].TopicPartition, starts[i].Offset }
	_, err := callAdmin(ctx, c, c.shareGroups, func(t ShareTransport) (struct{}, error) {
		errs, err := t.SetShareOffsets(ctx, group, starts)
		return struct{}{}, firstRefusal(errs, err, len(starts), at, "reset")
	})
	return err
}

// DeleteShareOffsets removes topics from a share group without members, and deletes their queues. It is not retried. Errors:
// fault.NonEmptyGroup, fault.GroupIDNotFound, fault.UnknownTopicOrPartition.
func (c *Client) DeleteShareOffsets(ctx context.Context, group string, topics ...string) error {
	t, err := c.shareGroups()
	if err != nil {
		return err
	}
	errs, err := t.DeleteShareOffsets(ctx, group, topics)
	return cmp.Or(err, cmp.Or(errs...))
}

// StartOffsets is GroupOffsets for a share group: it returns the start offsets. A partition that cannot be read fails the call with a
// *PartitionError.
func (c *Client) StartOffsets(ctx context.Context, group string, parts ...TopicPartition) ([]GroupOffset, error) {
	all, err := c.ShareOffsets(ctx, group)
	if err != nil {
		return nil, err
	}
	known, every := map[TopicPartition]ShareOffset{}, []TopicPartition{}
	for _, o := range all {
		known[o.TopicPartition], every = o, append(every, o.TopicPartition)
	}
	if len(parts) == 0 {
		parts = every
	}
	starts := make([]GroupOffset, len(parts))
	for i, p := range parts {
		starts[i] = GroupOffset{TopicPartition: p, Offset: -1, LeaderEpoch: record.NoEpoch}
		if o, ok := known[p]; o.Err != nil {
			return nil, &PartitionError{Topic: p.Topic, Partition: p.Partition, Offset: -1, Err: o.Err, verb: "describe"}
		} else if ok {
			starts[i].Offset = o.Start
		}
	}
	return starts, nil
}

// offsetStore reads and writes what a reset moves: committed offsets, or the start offsets of a share group.
type offsetStore struct {
	get func(ctx context.Context, group string, parts ...TopicPartition) ([]GroupOffset, error)
	set func(ctx context.Context, group string, offsets ...GroupOffset) error
}

func (c *Client) offsetStoreOf(ctx context.Context, group string) (offsetStore, error) {
	if _, ok := c.t.(ShareTransport); ok {
		switch g, err := c.DescribeGroup(ctx, group); {
		case err != nil && !errors.Is(err, fault.GroupIDNotFound):
			return offsetStore{}, err
		case err == nil && g.Kind == GroupShare:
			return offsetStore{c.StartOffsets, c.SetShareOffsets}, nil
		}
	}
	return offsetStore{c.GroupOffsets, c.SetGroupOffsets}, nil
}

func (c *Client) shareGroups() (ShareTransport, error) {
	t, ok := c.t.(ShareTransport)
	if !ok {
		return nil, fault.New(fault.UnsupportedVersion, "the transport of this client does not support share groups")
	}
	return t, nil
}
