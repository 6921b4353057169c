package runner

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// spanRefreshInterval is how often spans are advanced to the end offsets of their topics, or dropped if nothing was written. It
// bounds how many records of other producers must be read after a crash.
const spanRefreshInterval = time.Minute

// writer is the goroutine of a source that writes batch sets and offset rows, one at a time.
type writer struct {
	sender
	handoff   *handoffBuffer
	positions *placement.Topic
	ledger    *origin.Ledger
	memory    *budget.Account
	exact     bool // exactly once: it writes spans
	replays   bool // at least once: it keeps outputs
	mirrors   bool // its outputs have topic IDs

	sourceHistory
	checked *placement.Table // that the outputs were last compared with
	probed  time.Time        // when checkAvailable last asked for leaders

	dropped     sourceDrops
	gapWarnings atomic.Pointer[[]string]
	topicIDs    atomic.Pointer[map[string]string]
}

// run returns after the last batchSet and the last row.
func (w *writer) run(ctx context.Context) (err error) {
	rows, rest := time.NewTicker(tickInterval), time.NewTicker(spanRefreshInterval)
	defer rows.Stop()
	defer rest.Stop()
	for l, last := (&batchSet{}), false; err == nil; {
		select {
		case <-w.handoff.wake:
			w.resize(l)
			l, last = w.handoff.swap(l)
			w.resize(l)
			if err = w.write(ctx, l); err == nil && last {
				w.ledger.Close()
				return w.save(ctx)
			}
			l.reset()
			w.resize(l)
		case <-rows.C:
			err = w.save(ctx)
		case <-rest.C:
			err = w.rest(ctx)
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	return err
}

// resize charges a batchSet, twice because the other one fills meanwhile, and limits it to what the share allows now. A set needs that
// before the source fills it, and whenever its footprint has changed.
func (w *writer) resize(l *batchSet) {
	l.limit = bufferBytes(w.memory.Hold(2*l.footprint()), batchSetBytes)
}

func (w *writer) write(ctx context.Context, l *batchSet) error {
	if err := w.checkWritten(ctx, l); err != nil {
		return err
	}
	var fresh []*placement.Topic
	for _, n := range l.byPartition {
		if t := n.topic; w.exact && !slices.Contains(fresh, t) && !w.ledger.Knows(t.Name, t.ID.String(), len(t.Partitions)) {
			fresh = append(fresh, t)
		}
	}
	if len(fresh) > 0 || w.ledger.Clashes(&l.moves) {
		if err := w.begin(ctx, fresh); err != nil {
			return err
		}
	}
	if err := w.saveOmissions(ctx, l); err != nil {
		return err
	}
	if err := w.saveIncidents(ctx); err != nil {
		return err
	}
	l.counts.settled = l.counts.out + l.counts.dead + l.counts.filtered
	dead := l.counts.dead // send empties the counts
	if err := w.send(ctx, l); err != nil {
		return err
	}
	w.countDeadLetters(dead)
	if err := w.checkWritten(ctx, l); err != nil { // the write may have waited for a recovery
		return err
	}
	var places []stored
	for _, n := range l.byPartition {
		for _, b := range n.batches {
			if b.base < 0 {
				continue
			}
			w.noteOutput(n.topic.Name, n.partition, b.base+record.Offset(b.Count()))
			if w.exact {
				w.ledger.Wrote(n.topic.Name, n.partition, b.base+record.Offset(b.Count()))
			}
			for _, f := range b.followed {
				part := connect.Partition{Topic: n.topic.Name, Number: n.partition}
				places = append(places, stored{f.position, connect.Place{Partition: part, Offset: b.base + record.Offset(f.index)}})
			}
		}
	}
	w.noteTopicIDs(l)
	w.ledger.Move(&l.moves)
	w.handoff.report(places, nil)
	w.publishCheckpoint(l)
	return nil
}

// begin writes the rows that record the end offsets of topics.
func (w *writer) begin(ctx context.Context, topics []*placement.Topic) error {
	version := w.Port.Table().Version
	for _, t := range topics {
		ends := make([]record.Offset, len(t.Partitions))
		if err := each(len(ends), func(p int) error {
			a, err := w.look(ctx, t, p)
			ends[p] = a.End
			return err
		}); err != nil {
			return err
		}
		w.ledger.Begin(t.Name, origin.Span{ID: t.ID.String(), Metadata: version, From: ends})
	}
	return w.save(ctx)
}

func (w *writer) rest(ctx context.Context) error {
	w.expireChecks()
	w.publishGaps()
	if rows := w.expireOutputs(w.Port.Table(), w.Task.Now(), w.Transform != nil); len(rows) > 0 {
		if err := w.sendRows(ctx, w.positions, rows); err != nil {
			return err
		}
	}
	var topics []*placement.Topic
	for _, name := range w.ledger.Rest() {
		if t, ok := w.Port.Table().Topic(name); ok {
			topics = append(topics, t)
		}
	}
	return w.begin(ctx, topics)
}

// save writes the rows that are due, if any.
func (w *writer) save(ctx context.Context) error {
	w.confirmEpochs(ctx)
	if err := w.checkAvailable(ctx); err != nil {
		return err
	}
	rows, acked := w.ledger.Rows()
	if rows = slices.Concat(w.changedRows(), w.changedDrops(), rows); len(rows) > 0 {
		if err := w.sendRows(ctx, w.positions, rows); err != nil {
			return err
		}
	}
	w.handoff.report(nil, acked)
	return nil
}
