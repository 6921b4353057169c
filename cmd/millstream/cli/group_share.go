package cli

// A share group has a queue on each of its topics. The `group` commands show the group and those queues as one thing.

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// sharePartition is the progress of a share group in one partition. All records before start are done; -1 is not known.
type sharePartition struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	Start     record.Offset    `json:"start"`
	End       record.Offset    `json:"end"`
	Lag       int64            `json:"lag"`
	InFlight  int64            `json:"in_flight"`
	GivenUp   int64            `json:"given_up"`
	Dropped   int64            `json:"dropped"`
	Removed   int64            `json:"removed"`
	Error     string           `json:"error"`
}

func sharePartitions(ctx context.Context, cl *client.Client, name string) ([]sharePartition, error) {
	offsets, err := cl.ShareOffsets(ctx, name)
	if err != nil {
		return nil, refused(fmt.Sprintf("the offsets of share group %q could not be read", name), err)
	}
	all := make([]sharePartition, len(offsets))
	for i, o := range offsets {
		all[i] = sharePartition{o.Topic, o.Partition, o.Start, o.End, o.Lag, o.InFlight, o.GivenUp, o.Dropped, o.Removed, ""}
		if o.Err != nil {
			all[i] = sharePartition{o.Topic, o.Partition, -1, -1, -1, -1, -1, -1, -1, fault.WordsOf(o.Err).Message}
		}
	}
	return all, nil
}

func shareListing(partitions []sharePartition) listing {
	l := listing{columns: []string{"topic", "partition", "start", "lag", "in flight", "given up", "dropped", "removed", "error"}}
	for _, p := range partitions {
		l.rows = append(l.rows, []string{
			p.Topic, strconv.Itoa(int(p.Partition)), known(int64(p.Start)), known(p.Lag), known(p.InFlight), known(p.GivenUp),
			known(p.Dropped), known(p.Removed), orDash(p.Error),
		})
	}
	return l
}

// shareLag reports start offsets in place of committed offsets. Partitions are shared, so none names a member.
func (s *shell) shareLag(ctx context.Context, cl *client.Client, name string) ([]lagRow, error) {
	partitions, err := sharePartitions(ctx, cl, name)
	rows := make([]lagRow, len(partitions))
	for i, p := range partitions {
		rows[i] = lagRow{Topic: p.Topic, Partition: p.Partition, Committed: p.Start, End: p.End, Lag: p.Lag}
		if p.Error != "" {
			s.notef("%s/%d is not counted: %s", p.Topic, p.Partition, printable(p.Error))
		}
	}
	return rows, err
}

// shareContents says what is deleted with a share group.
func shareContents(ctx context.Context, cl *client.Client, g client.GroupDescription) (string, error) {
	partitions, err := sharePartitions(ctx, cl, g.Name)
	lag := int64(0)
	for _, p := range partitions {
		lag += max(p.Lag, 0)
	}
	return fmt.Sprintf("%s and %s not done", count(int64(len(g.ShareTopics)), "queue"), count(lag, "offset")), err
}

// mergeShareQueues adds the counts of each share group's queues to its row, and returns the other queues.
func mergeShareQueues(ctx context.Context, cl *client.Client, groups, queues []groupRow) []groupRow {
	for i := range groups {
		row := &groups[i]
		if row.Kind != client.GroupShare {
			continue
		}
		g, err := cl.DescribeGroup(ctx, row.Name)
		if err != nil {
			continue // its queues stay in the listing
		}
		row.Topic = strings.Join(g.ShareTopics, ",")
		var waiting, out int64
		counted := 0
		queues = slices.DeleteFunc(queues, func(q groupRow) bool {
			own := q.Name == queue.ShareName(g.Name) && slices.Contains(g.ShareTopics, q.Topic)
			if own && q.Waiting != nil && q.State != unknownQueueState {
				waiting, out, counted = waiting+*q.Waiting, out+*q.Out, counted+1
			}
			return own
		})
		if counted == len(g.ShareTopics) {
			row.Waiting, row.Out = &waiting, &out
		}
	}
	return queues
}
