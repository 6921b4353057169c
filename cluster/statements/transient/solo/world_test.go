package solo_test

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/statements/transient/solo"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// world is the port and the owner of one run, on its goroutine. It answers a fetch with one batch, and only when the run is idle: one
// fetch at a time, chosen by a seed.
type world struct {
	task.Nobody
	t      *testing.T
	random *rand.Rand
	logs   map[string][]*partition
	open   []*question

	located  func()                   // nil: nothing
	caughtUp func() error             // no fetch can be answered
	refuse   func(broker.Fetch) error // nil: nothing is
	lent     int                      // answers that are not released
	fetches  int
	mostHeld int64
	late     int
	resets   int
}

type partition struct {
	batches    []record.Batch
	start, end record.Offset
}

type question struct {
	broker.Fetch
	done func(broker.Fetched)
}

func newWorld(t *testing.T, seed uint64, partitions map[string]int) *world {
	w := &world{t: t, random: rand.New(rand.NewPCG(seed, 1)), logs: map[string][]*partition{}}
	for topic, n := range partitions {
		for range n {
			w.logs[topic] = append(w.logs[topic], &partition{})
		}
	}
	return w
}

// write appends records to a partition, in batches of so many.
func (w *world) write(topic string, p, each int, records ...record.Record) {
	log := w.logs[topic][p]
	for len(records) > 0 {
		var b record.Builder
		for ; len(records) > 0 && b.Count() < each; records = records[1:] {
			if err := b.Append(&records[0]); err != nil {
				w.t.Fatal(err)
			}
		}
		frame, err := b.Build(0, record.CodecNone)
		if err != nil {
			w.t.Fatal(err)
		}
		batch := record.Batch(frame)
		batch.SetBaseOffset(log.end)
		log.batches, log.end = append(log.batches, batch), batch.LastOffset()+1
	}
}

func at(ms int64, key, value string) record.Record {
	return record.Record{TimestampMs: ms, Key: []byte(key), Value: []byte(value)}
}

// run runs what build makes, and sees that nothing is left behind.
func (w *world) run(b *topology.Builder) error {
	topo, err := b.Build()
	if err != nil {
		w.t.Fatal(err)
	}
	topics := map[string]broker.Topic{}
	for name, parts := range w.logs {
		topics[name] = broker.Topic{Name: name, Partitions: make([]placement.Partition, len(parts))}
	}
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	defer func() {
		if w.lent != 0 || len(w.open) != 0 {
			w.t.Errorf("%d answers are not released, %d fetches wait", w.lent, len(w.open))
		}
	}()
	return solo.Run(ctx, solo.Config{Graph: topo.Graph(), Port: w, Topics: topics, Observer: w, Owner: w})
}

func (w *world) ListOffsets(_ broker.Who, q []broker.OffsetQuery, _ time.Time, done func([]broker.OffsetAnswer)) {
	out := make([]broker.OffsetAnswer, len(q))
	for i, ask := range q {
		log := w.logs[ask.Topic][ask.Partition]
		if out[i].Offset = log.end; ask.TimestampMs == broker.TimestampEarliest {
			out[i].Offset = log.start
		}
	}
	done(out)
}

func (w *world) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	q := &question{f, done}
	w.open, w.fetches = append(w.open, q), w.fetches+1
	return func() { w.respond(q) }
}

func (w *world) respond(q *question) {
	for i, other := range w.open {
		if other != q {
			continue
		}
		w.open = append(w.open[:i], w.open[i+1:]...)
		ask := q.Partitions[0]
		log := w.logs[ask.Topic][ask.Partition]
		got := broker.FetchedPartition{HighWatermark: log.end, LastStable: log.end, LogStart: log.start}
		if w.refuse != nil {
			got.Err = w.refuse(q.Fetch)
		}
		if ask.From < log.start {
			got.Err = fault.New(fault.OffsetOutOfRange, "it is gone")
		}
		for _, b := range log.batches {
			if b.LastOffset() >= ask.From && got.Batches == nil && got.Err == nil {
				got.Batches = [][]byte{b}
			}
		}
		w.lent++
		q.done(broker.Fetched{Partitions: []broker.FetchedPartition{got}, Release: func() { w.lent-- }})
		return
	}
}

func (w *world) Located() error {
	if w.located != nil {
		w.located()
	}
	return nil
}

func (w *world) Look(held int64) error {
	w.mostHeld = max(w.mostHeld, held)
	return nil
}

func (w *world) Idle() error {
	var ready []*question
	for _, q := range w.open {
		if ask := q.Partitions[0]; ask.From < w.logs[ask.Topic][ask.Partition].end {
			ready = append(ready, q)
		}
	}
	switch {
	case len(ready) > 0:
		w.respond(ready[w.random.IntN(len(ready))])
	case w.caughtUp != nil:
		return w.caughtUp()
	}
	return nil
}

func (w *world) Late(task.ID, *plan.Node)                            { w.late++ }
func (w *world) Reset(task.ID, string, record.Offset, record.Offset) { w.resets++ }
