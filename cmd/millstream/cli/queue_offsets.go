package cli

// For a queue, the committed offset of `group lag` and `group reset` is the ack floor: all records before it are done.

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// queueAndTopic describes a queue and its topic. It fails unless every partition has responded.
func queueAndTopic(ctx context.Context, cl *client.Client, q *client.Queue) (client.QueueDescription, client.TopicMetadata, error) {
	d, err := queueOf(ctx, q, 0)
	if err != nil {
		return d, client.TopicMetadata{}, err
	}
	for _, p := range d.Partitions {
		if p.Err != nil && !errors.Is(p.Err, fault.UnknownQueue) {
			return d, client.TopicMetadata{}, queueRefused(q.Name(), fmt.Sprintf("could not be looked up in partition %d", p.Partition), p.Err)
		}
	}
	t, err := topicOf(ctx, cl, access.Describe, d.Topic)
	return d, t, err
}

// queueLag returns the lag of a queue: its waiting and its unacknowledged records. In a partition that the queue does not cover
// yet, all records count.
func queueLag(ctx context.Context, cl *client.Client, q *client.Queue) ([]lagRow, error) {
	d, t, err := queueAndTopic(ctx, cl, q)
	if err != nil {
		return nil, err
	}
	held, err := extents(ctx, cl, t)
	if err != nil {
		return nil, err
	}
	rows := []lagRow{}
	for n, e := range held[t.Name] {
		r := lagRow{Topic: t.Name, Partition: record.Partition(n), Committed: -1, End: e.end, Lag: seek.Lag(-1, e.start, e.end)}
		if n < len(d.Partitions) && d.Partitions[n].Err == nil {
			p := d.Partitions[n]
			r.Committed, r.Lag = p.Floor, p.Waiting+p.Out
		}
		rows = append(rows, r)
	}
	return rows, nil
}

// queueReset computes what a reset would change, and applies it if execute is set. Workers may keep running.
func queueReset(ctx context.Context, cl *client.Client, q *client.Queue, to seek.Target, only map[string][]record.Partition,
	execute bool,
) ([]resetRow, error) {
	d, t, err := queueAndTopic(ctx, cl, q)
	if err != nil {
		return nil, err
	}
	for _, topic := range slices.Sorted(maps.Keys(only)) {
		if topic != t.Name {
			return nil, usage("%s does not read topic %q", queueText(q.Name()), topic).hint("--topic %s:0 for one of its partitions", t.Name)
		}
	}
	floors := map[client.TopicPartition]client.GroupOffset{}
	for _, p := range d.Partitions {
		if p.Err == nil {
			floors[client.TopicPartition{Topic: t.Name, Partition: p.Partition}] = client.GroupOffset{Offset: p.Floor}
		}
	}
	if len(only) == 0 && d.Partitions[0].Err == nil { // include partitions that were added later
		only = map[string][]record.Partition{t.Name: nil}
	}
	rows, err := planReset(ctx, cl, to, []client.TopicMetadata{t}, floors, only)
	if err != nil || !execute {
		return rows, err
	}
	for i, r := range rows {
		if err := q.Reset(ctx, client.FromOffset(r.New), r.Partition); err != nil {
			f := queueRefused(q.Name(), fmt.Sprintf("was not reset in partition %d", r.Partition), err)
			if i > 0 {
				f.code, f.what = exitPartial, f.what+fmt.Sprintf(", but in %s before it", count(int64(i), "partition"))
			}
			return nil, f
		}
	}
	return rows, nil
}
