package kafka

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Committed implements host.Positions. Kafka stores no generation with an offset, so all are Guarded.
func (p *Port) Committed(_ caller.Who, group string, parts []host.Partition, deadline time.Time, done func(host.Committed)) {
	p.start(deadline, func(ctx context.Context) {
		var positions []host.Position
		err := retry(ctx, func() (err error) {
			positions, err = p.positions(ctx, group, parts, true)
			if err != nil || !slices.ContainsFunc(positions, func(at host.Position) bool { return at.Unstable }) {
				return err
			}
			// For an unstable offset (KIP-447), the broker returned only the error.
			asked := make([]host.Partition, len(positions))
			for i, at := range positions {
				asked[i] = at.Partition
			}
			standing, err := p.positions(ctx, group, asked, false)
			for i := range standing {
				standing[i].Unstable = positions[i].Unstable
			}
			positions = standing
			return err
		})
		done(host.Committed{Positions: positions, Err: err})
	})
}

func (p *Port) positions(ctx context.Context, group string, parts []host.Partition, stable bool) ([]host.Position, error) {
	if parts != nil && len(parts) == 0 {
		return nil, nil
	}
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Group, req.RequireStable = group, stable
	for _, of := range byTopic(parts, func(at host.Partition) string { return at.Topic }) {
		t := kmsg.OffsetFetchRequestTopic{Topic: of[0].Topic}
		for _, at := range of {
			t.Partitions = append(t.Partitions, int32(at.Number))
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := ask[*kmsg.OffsetFetchResponse](ctx, p, anyBroker, req)
	if err == nil {
		err = brokerError(resp.ErrorCode, nil, "read the offsets of group %q", group)
	}
	var all []host.Position
	if fault.CodeOf(err) == fault.GroupIDNotFound {
		for _, part := range parts {
			all = append(all, noPosition(part))
		}
		return all, nil
	}
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		for _, a := range t.Partitions {
			at := noPosition(host.Partition{Topic: t.Topic, Number: record.Partition(a.Partition)})
			switch err := brokerError(a.ErrorCode, nil, "read the offset of group %q in %s", group, nameOf(at.Partition)); fault.CodeOf(err) {
			case fault.None:
				at.Offset, at.LeaderEpoch, at.Note = record.Offset(a.Offset), record.Epoch(a.LeaderEpoch), *cmp.Or(a.Metadata, new(""))
			case fault.UnstableOffsetCommit:
				at.Unstable = true
			default:
				return nil, err
			}
			all = append(all, at)
		}
	}
	return inOrder(all, parts)
}

func noPosition(at host.Partition) host.Position {
	return host.Position{Partition: at, Offset: -1, LeaderEpoch: record.NoEpoch, Guarded: true}
}

// inOrder returns the offsets of parts or, for nil, all of them in ascending order. An omitted partition is an error and not "no
// offset", which would make its task start over.
func inOrder(all []host.Position, parts []host.Partition) ([]host.Position, error) {
	if parts == nil {
		slices.SortFunc(all, func(a, b host.Position) int {
			return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
		})
		return all, nil
	}
	found := make(map[host.Partition]host.Position, len(all))
	for _, at := range all {
		found[at.Partition] = at
	}
	out := make([]host.Position, len(parts))
	for i, part := range parts {
		at, ok := found[part]
		if !ok {
			return nil, missingInResponse("the offset in " + nameOf(part))
		}
		out[i] = at
	}
	return out, nil
}

// byTopic groups items by topic.
func byTopic[T any](things []T, topicOf func(T) string) (lists [][]T) {
	index := map[string]int{}
	for _, thing := range things {
		i, ok := index[topicOf(thing)]
		if !ok {
			i, index[topicOf(thing)], lists = len(lists), len(lists), append(lists, nil)
		}
		lists[i] = append(lists[i], thing)
	}
	return lists
}

// Commit implements host.Positions. It waits for a rebalance until the deadline. A rejected member id or generation does not yet
// mean that the task has moved: Config.Credentials is called again until it knows.
func (p *Port) Commit(_ caller.Who, c host.Commit, deadline time.Time, done func(error)) {
	p.start(deadline, func(ctx context.Context) {
		enlisted := c.Within == nil || p.bumps
		done(retry(ctx, func() (err error) {
			member, generation := "", int32(-1)
			if p.c.Credentials != nil {
				member, generation, err = p.c.Credentials(c)
			}
			if fault.CodeOf(err) == fault.RebalanceInProgress {
				return rebalancing(err)
			}
			if err != nil || len(c.Positions) == 0 {
				return err
			}
			if !enlisted {
				if err := p.enlistGroup(ctx, *c.Within, c.Group); err != nil {
					return err
				}
				enlisted = true
			}
			if c.Within == nil {
				err = p.commit(ctx, c, member, generation)
			} else {
				err = p.commitWithin(ctx, c, member, generation)
			}
			code := fault.CodeOf(err)
			if member != "" && (code == fault.IllegalGeneration || code == fault.UnknownMember || code == fault.RebalanceInProgress) {
				return rebalancing(err)
			}
			return err
		}))
	})
}

func rebalancing(err error) error {
	return fault.New(fault.CoordinatorLoadInProgress, "the group is rebalancing its tasks: %s", err.Error())
}

func topicOfPosition(at host.Position) string { return at.Topic }

func (p *Port) commit(ctx context.Context, c host.Commit, member string, generation int32) error {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = c.Group, member, generation
	for _, of := range byTopic(c.Positions, topicOfPosition) {
		t := kmsg.OffsetCommitRequestTopic{Topic: of[0].Topic}
		for _, at := range of {
			t.Partitions = append(t.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: int32(at.Number), Offset: int64(at.Offset), LeaderEpoch: int32(at.LeaderEpoch), Metadata: &at.Note, Timestamp: -1,
			})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := ask[*kmsg.OffsetCommitResponse](ctx, p, anyBroker, req)
	if err != nil {
		return err
	}
	answers := 0
	for _, t := range resp.Topics {
		answers += len(t.Partitions)
		for _, a := range t.Partitions {
			err = cmp.Or(err, brokerError(a.ErrorCode, nil, "commit the offset of group %q in %s/%d", c.Group, t.Topic, a.Partition))
		}
	}
	return cmp.Or(err, leftOut(c, answers))
}

func (p *Port) commitWithin(ctx context.Context, c host.Commit, member string, generation int32) error {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.Group, req.MemberID, req.Generation = c.Group, member, generation
	req.TransactionalID, req.ProducerID, req.ProducerEpoch = c.Within.ID, int64(c.Within.Producer), int16(c.Within.Epoch)
	for _, of := range byTopic(c.Positions, topicOfPosition) {
		t := kmsg.TxnOffsetCommitRequestTopic{Topic: of[0].Topic}
		for _, at := range of {
			t.Partitions = append(t.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{
				Partition: int32(at.Number), Offset: int64(at.Offset), LeaderEpoch: int32(at.LeaderEpoch), Metadata: &at.Note,
			})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := ask[*kmsg.TxnOffsetCommitResponse](ctx, p, anyBroker, req)
	if err != nil {
		return err
	}
	answers := 0
	for _, t := range resp.Topics {
		answers += len(t.Partitions)
		for _, a := range t.Partitions {
			err = cmp.Or(err, brokerError(a.ErrorCode, nil, "add the offset of group %q in %s/%d to the transaction of %q",
				c.Group, t.Topic, a.Partition, c.Within.ID))
		}
	}
	return cmp.Or(err, leftOut(c, answers))
}

func leftOut(c host.Commit, answers int) error {
	if answers < len(c.Positions) {
		return missingInResponse("some offsets of group " + c.Group)
	}
	return nil
}

// Groups implements host.Positions.
func (p *Port) Groups(_ caller.Who, deadline time.Time, done func(host.Groups)) {
	p.start(deadline, func(ctx context.Context) {
		var names []string
		err := retry(ctx, func() error {
			a, err := ask[*kmsg.ListGroupsResponse](ctx, p, anyBroker, kmsg.NewPtrListGroupsRequest())
			if err != nil {
				return err
			}
			names = nil
			for _, g := range a.Groups {
				names = append(names, g.Group)
			}
			return brokerError(a.ErrorCode, nil, "list the groups")
		})
		slices.Sort(names)
		done(host.Groups{Names: names, Err: err})
	})
}
