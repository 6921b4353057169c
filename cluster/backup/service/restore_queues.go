package service

import (
	"context"

	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
)

// restoreRows saves the stream state of a partition under the topic's new id. Without it, acknowledged and deleted messages would
// come back. It is safe to repeat.
func (r *topicRestore) restoreRows(ctx context.Context, topic *placement.Topic, n int) error {
	load := queuestate.Load{Stream: archive.PartitionOf(r.original, n)}
	page := r.plan.Queues.Query(load).(queuestate.Loaded)
	if len(page.Rows) == 0 {
		return nil
	}
	if r.restarted[n] { // their acknowledgements would apply to new messages
		r.plan.Note("the queues of partition %d are not restored, because its records are missing", n)
		return nil
	}
	to := archive.PartitionOf(topic, n)
	at := broker.RowsAt(to, r.Deadline(ctx))
	_, err := await(ctx, func(done func(any, error)) { r.Broker.MakeQueuesTopic(at.Deadline, func(err error) { done(nil, err) }) })
	if err != nil {
		return err
	}
	open := broker.OpenRows{Stream: to, Term: r.plan.Manifest.Topics[r.original.Name][n].LastEpoch()}
	incarnation, err := await(ctx, func(done func(queuestate.Life, error)) { r.Cluster.OpenRows(at, open, done) })
	for number := uint64(1); err == nil && len(page.Rows) > 0; number++ {
		save := broker.SaveRows{Stream: to, Life: incarnation, Number: number, Rows: page.Rows}
		_, err = await(ctx, func(done func(stream.Done, error)) { r.Cluster.SaveRows(at, save, done) })
		load.After = page.Rows[len(page.Rows)-1].Key
		page = r.plan.Queues.Query(load).(queuestate.Loaded)
	}
	return err
}
