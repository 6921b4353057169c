package runner

import (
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

// takeover shuts the former lives of all tasks of a source out, and reads what they have left.
type takeover struct {
	*taskEnv
	positions *placement.Topic
	self      *host.Producer // nil for who comes from outside while no task runs

	floors map[record.ProducerID]record.ProducerEpoch // lives below these are over
	book   *origin.Book
	next   record.Offset    // of the rows
	unread map[string]error // by key: rows that are not in the book
}

func newTakeover(s *taskEnv, positions *placement.Topic, self *host.Producer) *takeover {
	return &takeover{
		taskEnv: s, positions: positions, self: self, floors: map[record.ProducerID]record.ProducerEpoch{}, book: origin.NewBook(),
		unread: map[string]error{},
	}
}

func (t *takeover) over(l origin.Life) bool { return l.Epoch < t.floors[l.Producer] }

// above is the epoch behind e.
func above(e record.ProducerEpoch) record.ProducerEpoch { return min(e, record.RetiredEpoch-1) + 1 }

// fenceOffsetsTopic fences the topic of positions, and reads it. Afterwards no former life writes a row, hears Acked, or begins with a topic.
func (t *takeover) fenceOffsetsTopic(ctx context.Context) error {
	takeAcks := t.known()
	for {
		maps.Copy(t.floors, takeAcks)
		ids := slices.Sorted(maps.Keys(takeAcks))
		if err := each(len(ids), func(i int) error { return t.fenceProducer(ctx, t.positions, 0, ids[i]) }); err != nil {
			return err
		}
		end, err := t.end(ctx, t.positions, 0)
		if err != nil {
			return err
		}
		if takeAcks, err = t.readRows(ctx, end); err != nil || len(takeAcks) == 0 {
			return err
		}
	}
}

// known are the floors that the placement tells.
func (t *takeover) known() map[record.ProducerID]record.ProducerEpoch {
	floors := map[record.ProducerID]record.ProducerEpoch{}
	note := func(p host.Producer, floor record.ProducerEpoch) {
		floors[p.ID], floors[p.Former] = floor, record.RetiredEpoch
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

// fenceProducer fences the former lives of a producer. Those of this life's own are left to end.
func (t *takeover) fenceProducer(ctx context.Context, topic *placement.Topic, p int, id record.ProducerID) error {
	if t.self != nil && id == t.self.ID {
		return nil
	}
	if _, err := t.fence(ctx, topic, p, id, t.floors[id]); fault.CodeOf(err) != fault.ProducerFenced { // else a newer life has done it
		return err
	}
	return nil
}

// end is behind all that those who are shut out have written to a partition: this life's own fence stands in the log behind theirs.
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

// readRows reads on, and returns floors for producers that have written before end although the placement does not tell of them.
// It goes beyond end as far as there are rows: compaction may have taken an earlier row for the sake of one of those.
func (t *takeover) readRows(ctx context.Context, end record.Offset) (map[record.ProducerID]record.ProducerEpoch, error) {
	takeAcks := map[record.ProducerID]record.ProducerEpoch{}
	until := func(high record.Offset) record.Offset { return max(end, high) }
	_, err := t.scan(ctx, t.positions, 0, t.next, until, func(b record.Batch) error {
		t.next = b.LastOffset() + 1
		if b.Control() || b.Count() == 0 {
			return nil
		}
		id, epoch := b.ProducerID(), b.ProducerEpoch()
		floor, known := t.floors[id]
		if id > 0 && b.BaseOffset() < end && (!known || t.self == nil && epoch >= floor) {
			takeAcks[id] = max(takeAcks[id], above(epoch))
		}
		for r, err := range b.Records(0) {
			if err != nil {
				return err
			}
			t.apply(r)
		}
		return nil
	})
	return takeAcks, err
}

// apply notes a row that cannot be read. A later one of its key makes that good.
func (t *takeover) apply(r record.Record) {
	if err := t.book.Apply(origin.Row{Key: r.Key, Value: r.Value}); err != nil {
		t.unread[string(r.Key)] = fmt.Errorf("the row at offset %d of %s cannot be read: %w", r.Offset, t.positions.Name, err)
	} else if len(t.unread) > 0 {
		delete(t.unread, string(r.Key))
	}
}

// readable refuses to go on from positions of which one is not known.
func (t *takeover) readable() error {
	if len(t.unread) == 0 {
		return nil
	}
	first := slices.Min(slices.Collect(maps.Keys(t.unread)))
	return connect.Fatal(fmt.Errorf("%w: write a good one of its key, or delete the connector's positions", t.unread[first]))
}

// recover shuts former lives out of all that they may write to, and reads back what lies behind their rows.
func (t *takeover) recover(ctx context.Context) (*origin.Recovery, error) {
	if err := t.fenceOffsetsTopic(ctx); err != nil {
		return nil, err
	}
	if err := t.readable(); err != nil {
		return nil, err
	}
	r := t.book.Recover(t.over)
	topics, err := t.closeTrails(ctx, r.Trails)
	if err != nil {
		return nil, err
	}
	trimmed := map[string]bool{}
	for i, trail := range r.Trails {
		for p := 0; topics[i] != nil && p < len(trail.From); p++ {
			cut, err := t.scan(ctx, topics[i], p, trail.From[p], func(record.Offset) record.Offset { return trail.To[p] },
				func(b record.Batch) error { return r.See(trail, record.Partition(p), b) })
			if err != nil {
				return nil, err
			}
			trimmed[trail.Topic] = trimmed[trail.Topic] || cut
		}
	}
	// Retention may have taken all of one life and nothing of the next, whose marks then have to stand for both, as after compaction.
	for _, trail := range r.Trails {
		trail.Compacted = trail.Compacted || trimmed[trail.Topic]
	}
	return r, nil
}

// closeTrails gives them their ends, and returns their topics: nil for one that has been deleted since.
func (t *takeover) closeTrails(ctx context.Context, trails []*origin.Trail) ([]*placement.Topic, error) {
	type open struct{ trail, partition int }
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
		if !ok || topic.ID.String() != trail.ID || len(topic.Partitions) < len(trail.From) {
			continue
		}
		topics[i], trail.Compacted = topic, topic.Config.Compact
		if trail.To == nil {
			trail.To = make([]record.Offset, len(trail.From))
			for p := range trail.To {
				opens = append(opens, open{i, p})
			}
		}
	}
	return topics, each(len(opens), func(i int) (err error) {
		trail, topic, p := trails[opens[i].trail], topics[opens[i].trail], opens[i].partition
		if err = t.fenceProducer(ctx, topic, p, trail.Life.Producer); err == nil {
			trail.To[p], err = t.end(ctx, topic, p)
		}
		return err
	})
}

// tableFrom waits for metadata of a version, lest a topic of which this member has not heard yet is taken for deleted. Metadata that
// was restored from a copy may never get there, so the wait ends.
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
