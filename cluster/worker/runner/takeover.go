package runner

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// An attempt of a source begins by making sure that no earlier attempt can write any more, and by finding out what
// those have written. An attempt is a producer ID with an epoch, and a fence makes a partition reject the producer's
// lower epochs.
//
//	1. Fence the earlier attempts in the offsets topic, and read its rows. They are final for those attempts.
//	2. Fence them in the partitions of their spans, the ranges that may have records beyond the stored source offsets.
//	3. Read those ranges, which origin.Recovery calls trails.
//
// For example, producer 7 in epoch 1 stores the source offset 100 and a span of orders/0 from offset 120. It writes the
// records with the source offsets 101 to 103, and hangs. The attempt with epoch 2 fences it in the offsets topic and
// reads both rows. It fences it in orders/0, reads from 120 to the end, and finds 101 to 103. Its plugin resumes after
// 100, and those three are skipped.
//
// Special cases:
//
//   - The attempts of all the connector's tasks are fenced, because a source partition may have moved to another task.
//   - The rows may show a producer that the placement has forgotten. It is fenced too, and the topic is read on, since
//     that producer could write until then.
//   - An offsets request has no producer of its own, and the connector is stopped. It fences every epoch that it finds
//     in the rows.
//   - A row that cannot be decoded is fatal, unless a later row replaces it. Skipping it could lose or repeat records.
//   - A trail in a deleted or recreated topic is not read: its records are gone, and are written again.

// takeover fences the earlier attempts of all tasks of a source, and reads what they have written.
type takeover struct {
	*taskEnv
	positions *placement.Topic
	self      *host.Producer // nil for an offsets request while no task runs

	floors map[record.ProducerID]record.ProducerEpoch // epochs below these are fenced
	book   *origin.Book
	next   record.Offset    // in the offsets topic
	unread map[string]error // by key: rows that cannot be decoded
	sourceHistory
	degraded  degradedRows
	trailEnds map[connect.Partition]outputEnd // of the batches after the last rows
}

func newTakeover(s *taskEnv, positions *placement.Topic, self *host.Producer) *takeover {
	return &takeover{
		taskEnv: s, positions: positions, self: self, floors: map[record.ProducerID]record.ProducerEpoch{}, book: origin.NewBook(),
		unread: map[string]error{}, sourceHistory: sourceHistory{outputs: map[outputKey]*output{}}, degraded: degradedRows{},
		trailEnds: map[connect.Partition]outputEnd{},
	}
}

// isFenced reports whether an attempt can write no more rows.
func (t *takeover) isFenced(a origin.Attempt) bool { return a.Epoch < t.floors[a.Producer] }

// above returns the epoch after e.
func above(e record.ProducerEpoch) record.ProducerEpoch { return min(e, record.RetiredEpoch-1) + 1 }

// fenceOffsetsTopic fences the offsets topic and reads it. Afterwards no earlier attempt can write a row, acknowledge records, or
// start on a new topic.
func (t *takeover) fenceOffsetsTopic(ctx context.Context) error {
	unfenced := t.placedFloors()
	for {
		maps.Copy(t.floors, unfenced)
		ids := slices.Sorted(maps.Keys(unfenced))
		if err := each(len(ids), func(i int) error { return t.fenceProducer(ctx, t.positions, 0, ids[i]) }); err != nil {
			return err
		}
		end, err := t.end(ctx, t.positions, 0)
		if err != nil {
			return err
		}
		if unfenced, err = t.readRows(ctx, end); err != nil || len(unfenced) == 0 {
			return err
		}
	}
}

// placedFloors returns the minimum epochs that follow from the placement. A current task keeps its epoch, a retired task loses its last
// one, and a task's former producer loses all.
func (t *takeover) placedFloors() map[record.ProducerID]record.ProducerEpoch {
	floors := map[record.ProducerID]record.ProducerEpoch{}
	note := func(p host.Producer, floor record.ProducerEpoch) {
		floors[p.ID] = floor
		floors[p.Former] = record.RetiredEpoch
	}
	for _, p := range t.Retired {
		note(p, above(p.Epoch))
	}
	if t.self != nil {
		for _, p := range t.Peers {
			note(p, p.Epoch)
		}
		note(*t.self, t.self.Epoch)
	}
	delete(floors, 0) // stands for none
	return floors
}

// fenceProducer fences a producer's earlier epochs. For this attempt's own producer, end does that.
func (t *takeover) fenceProducer(ctx context.Context, topic *placement.Topic, p int, id record.ProducerID) error {
	if t.self != nil && id == t.self.ID {
		return nil
	}
	if _, err := t.fence(ctx, topic, p, id, t.floors[id]); fault.CodeOf(err) != fault.ProducerFenced { // a newer attempt may have done it
		return err
	}
	return nil
}

// end returns an offset after everything that fenced producers have written to a partition: this attempt's own fence follows
// theirs in the log.
func (t *takeover) end(ctx context.Context, topic *placement.Topic, p int) (record.Offset, error) {
	if t.self == nil {
		a, err := t.look(ctx, topic, p)
		return a.End, err
	}
	a, err := t.fence(ctx, topic, p, t.self.ID, t.self.Epoch)
	if fault.CodeOf(err) == fault.ProducerFenced {
		err = fmt.Errorf("%w: %w", ErrFenced, err)
	}
	return a.End, err
}

// readRows reads further rows, and returns minimum epochs for producers that wrote before end but are unknown to the placement.
// It reads past end as far as there are rows, because compaction may have replaced an earlier row by one of those.
func (t *takeover) readRows(ctx context.Context, end record.Offset) (map[record.ProducerID]record.ProducerEpoch, error) {
	unfenced := map[record.ProducerID]record.ProducerEpoch{}
	until := func(high record.Offset) record.Offset { return max(end, high) }
	_, err := t.scan(ctx, t.positions, 0, t.next, until, func(b record.Batch) error {
		t.next = b.LastOffset() + 1
		if b.Control() || b.Count() == 0 {
			return nil
		}
		t.lastEpoch = b.LeaderEpoch()
		id := b.ProducerID()
		epoch := b.ProducerEpoch()
		floor, known := t.floors[id]
		mayStillWrite := !known || t.self == nil && epoch >= floor
		isEarlier := b.BaseOffset() < end // a batch after end may be from a later placement, which must not be fenced
		if id > 0 && isEarlier && mayStillWrite {
			unfenced[id] = max(unfenced[id], above(epoch))
		}
		for r, err := range b.Records(0) {
			if err != nil {
				return err
			}
			t.apply(r)
		}
		return nil
	})
	return unfenced, err
}

// apply takes a row, and records it if it cannot be decoded. A later row with the same key repairs that.
func (t *takeover) apply(r record.Record) {
	row := origin.Row{Key: r.Key, Value: r.Value}
	// Each of the three ignores the kinds of rows that are not its own.
	if err := cmp.Or(t.book.Apply(row), t.sourceHistory.apply(row), t.degraded.apply(row)); err != nil {
		t.unread[string(r.Key)] = fmt.Errorf("the row at offset %d of %s cannot be read: %w", r.Offset, t.positions.Name, err)
	} else if len(t.unread) > 0 {
		delete(t.unread, string(r.Key))
	}
}

// readable returns an error if any stored offset cannot be decoded.
func (t *takeover) readable() error {
	if len(t.unread) == 0 {
		return nil
	}
	first := slices.Min(slices.Collect(maps.Keys(t.unread)))
	return connect.Fatal(fmt.Errorf("%w: write a good one of its key, or delete the connector's offsets", t.unread[first]))
}

// recover fences earlier attempts in all partitions that they may write to, and reads back the records after their last rows.
func (t *takeover) recover(ctx context.Context) (*origin.Recovery, error) {
	if err := t.fenceOffsetsTopic(ctx); err != nil {
		return nil, err
	}
	if err := t.readable(); err != nil {
		return nil, err
	}
	r := t.book.Recover(t.isFenced)
	topics, err := t.closeTrails(ctx, r.Trails)
	if err != nil {
		return nil, err
	}
	trimmed := map[string]bool{}
	for i, trail := range r.Trails {
		for p := 0; topics[i] != nil && p < len(trail.From); p++ {
			cut, err := t.scan(ctx, topics[i], p, trail.From[p], func(record.Offset) record.Offset { return trail.To[p] },
				func(b record.Batch) error {
					t.noteTrail(trail, record.Partition(p), b)
					return r.See(trail, record.Partition(p), b)
				})
			if err != nil {
				return nil, err
			}
			trimmed[trail.Topic] = trimmed[trail.Topic] || cut
		}
	}
	// Retention may have taken all of one attempt and nothing of the next, whose marks then have to stand for both, as after
	// compaction.
	for _, trail := range r.Trails {
		trail.Compacted = trail.Compacted || trimmed[trail.Topic]
	}
	return r, nil
}

// closeTrails sets the end offsets of trails, and returns their topics, with nil for a deleted topic.
func (t *takeover) closeTrails(ctx context.Context, trails []*origin.Trail) ([]*placement.Topic, error) {
	type open struct {
		trail, partition int
		closed           bool
	}
	var (
		opens  []open
		newest uint64
	)
	for _, trail := range trails {
		newest = max(newest, trail.Metadata)
	}
	table, err := t.tableFrom(ctx, newest)
	if err != nil {
		return nil, err
	}
	topics := make([]*placement.Topic, len(trails))
	for i, trail := range trails {
		topic, ok := table.Topic(trail.Topic)
		sameTopic := ok && topic.ID.String() == trail.ID && len(topic.Partitions) >= len(trail.From)
		if !sameTopic {
			continue
		}
		topics[i] = topic
		trail.Compacted = topic.Config.Compact
		closed := trail.To != nil
		if !closed {
			trail.To = make([]record.Offset, len(trail.From))
		}
		for p := range trail.To {
			opens = append(opens, open{i, p, closed})
		}
	}
	return topics, each(len(opens), func(i int) (err error) {
		trail := trails[opens[i].trail]
		topic := topics[opens[i].trail]
		p := opens[i].partition
		if opens[i].closed { // an earlier takeover has fenced it, but the log may have lost its end since
			l, err := t.logSince(ctx, topic, p, 0, trail.To[p])
			trail.To[p] = min(trail.To[p], l.End)
			return err
		}
		if err = t.fenceProducer(ctx, topic, p, trail.Attempt.Producer); err == nil {
			trail.To[p], err = t.end(ctx, topic, p)
		}
		return err
	})
}

// tableFrom waits for a metadata version, so that a topic that this node does not know yet is not taken for deleted. Metadata
// restored from a backup may never reach that version, so the wait is bounded.
func (s *taskEnv) tableFrom(ctx context.Context, version uint64) (*placement.Table, error) {
	for began := time.Now(); ; {
		if table := s.Port.Table(); table.Version >= version || time.Since(began) > retryTimeout {
			return table, nil
		}
		if err := backoff.Sleep(ctx, requestBackoff.Min); err != nil {
			return nil, err
		}
	}
}
