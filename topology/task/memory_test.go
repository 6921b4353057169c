package task_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

// allowance is a task.Memory that allows a fixed amount, and notes what the task reports.
type allowance struct{ most, held, peak int64 }

func (a *allowance) Hold(n int64) int64 {
	a.held, a.peak = n, max(a.peak, n)
	return a.most
}

// Goal: a task's buffers follow what its node allows, with the same output, and are given back when it idles or ends. Method: 8 MB of
// distinct keys with 2 MiB allowed; the control allows everything, and holds more.
func TestBuffersFollowTheNode(t *testing.T) {
	const batches, small = 8000, 2 << 20
	for _, most := range []int64{small, math.MaxInt64} {
		w, memory := newStateWorld(t, nil, keeping), &allowance{most: most}
		w.tune = func(cfg *task.Config) { *cfg = task.Common{Memory: memory}.Into(*cfg) }
		for n := range batches {
			w.put("numbers", fmt.Sprint(n, strings.Repeat("k", 1000)), 1000, 1)
		}
		w.start()
		w.advance(time.Second)
		if got := w.log("results").end; got != batches || w.failed != nil {
			t.Fatalf("with %d bytes allowed: %d results, error %v", most, got, w.failed)
		}
		if within := memory.peak <= 2*small; within != (most == small) || memory.peak == 0 {
			t.Errorf("with %d bytes allowed, the task has held %d", most, memory.peak)
		}
		w.advance(2 * time.Second)
		if w.step(task.Tick{}); memory.held > 512<<10 {
			t.Errorf("an idle task holds %d bytes", memory.held)
		}
		w.put("numbers", "last", 1000, 1)
		w.advance(time.Millisecond)
		if err := w.core.Close(); err != nil || memory.held != 0 {
			t.Errorf("a closed task holds %d bytes, error %v", memory.held, err)
		}
	}
}

// Goal: a record whose rows fill the task's memory and are then rolled back is tried again. Method: the least memory, and a function
// behind the store that fails once.
func TestRetryAfterLargeRollback(t *testing.T) {
	failures := 1
	w := newStateWorld(t, nil, func(b *topology.Builder) {
		counted := topology.From(b, numbers).GroupByKey().Count(counts).ToStream()
		topology.TryMapValues(counted, func(_ context.Context, r topology.Record[string, int64]) (int64, error) {
			if failures--; failures >= 0 {
				return 0, errors.New("not yet")
			}
			return r.Value, nil
		}, topology.OnError(topology.RetryAfter(time.Millisecond).Always)).To(results)
	})
	w.tune = func(cfg *task.Config) { cfg.MaxDirtyBytes = 1000 }
	w.put("numbers", strings.Repeat("k", 2000), 1000, 1)
	w.start()
	if w.advance(time.Second); w.log("results").end != 1 || failures >= 0 {
		t.Fatalf("%d results after %d calls, error %v", w.log("results").end, 1-failures, w.failed)
	}
}

// changingAllowance is a task.Memory that allows something else at each call.
type changingAllowance struct{ *rand.Rand }

func (a changingAllowance) Hold(int64) int64 { return a.Int64N(2) * a.Int64N(64<<20) }

// Goal: as TestStoresFollowTheirChangelogs, while the limits change between Steps. Method: the same, with records so large that the
// least limits count.
func TestStoresUnderChangingLimits(t *testing.T) {
	for seed := range uint64(20) {
		w := newStateWorld(t, rand.New(rand.NewPCG(seed, 4)), keeping)
		w.tune = func(cfg *task.Config) {
			cfg.MaxDirtyBytes, cfg.MaxUnsentBytes, cfg.MaxFetchBytes = 0, 0, 0
			*cfg = task.Common{Memory: changingAllowance{w.rng}}.Into(*cfg)
		}
		for n := range 30 {
			w.put("numbers", fmt.Sprint(n%20, strings.Repeat("k", 30_000)), 1000, 1)
		}
		if err := w.play(seed%2 == 0); err != nil {
			t.Fatalf("seed %d: %.300v", seed, err)
		}
	}
}

// Goal: a task pays for the output partitions that it writes to, and not for idle ones while memory is full. Method: 200 keys to a topic
// of 1,000 partitions, twice; the control has memory, and keeps them.
func TestIdleOutputPartitionsAreForgotten(t *testing.T) {
	for _, most := range []int64{0, math.MaxInt64} {
		memory := &allowance{most: most}
		h := newHarness(t, build(t, copying()), func(cfg *task.Config) {
			cfg.MaxFetchBytes = 8 << 10
			*cfg = task.Common{Memory: memory}.Into(*cfg)
		})
		h.begin()
		h.acknowledge(h.open(h.fetched(0, "first"), 1000)...)
		if memory.held > 16<<10 {
			t.Errorf("after one record, the task holds %d bytes", memory.held)
		}
		for round := range record.Offset(2) {
			sends, written := h.fetchedKeys(1+200*round, 200).Send, 0
			for _, s := range sends {
				written += len(values(t, s))
			}
			if h.acknowledge(sends...); written != 200 || (memory.held > 100<<10) != (most > 0) {
				t.Errorf("with %d bytes allowed: %d records are written, and %d bytes held", most, written, memory.held)
			}
		}
	}
}

// fetchedKeys delivers n records with distinct keys.
func (h *harness) fetchedKeys(base record.Offset, n int) task.Effects {
	var b record.Builder
	for i := range n {
		if err := b.Append(&record.Record{TimestampMs: 500, Key: fmt.Append(nil, i), Value: []byte("v")}); err != nil {
			h.t.Fatal(err)
		}
	}
	frame, err := b.Build(0, record.CodecNone)
	if err != nil {
		h.t.Fatal(err)
	}
	record.Batch(frame).SetBaseOffset(base)
	return h.step(task.Fetched{Topic: "in", Batches: [][]byte{frame}})
}
