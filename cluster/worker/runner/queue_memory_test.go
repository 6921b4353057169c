//go:build node || integration

package runner_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

func changeValue(n int) string { return fmt.Sprintf("%-1000d", n) }

// writeChanges writes one compressed batch of captured changes. Their numbers begin at the partition's, and rise by step.
func (w *world) writeChanges(source string, partition, count, step int) {
	w.Helper()
	var b record.Builder
	for i := range count {
		n := partition + i*step
		stamp := record.Header{Key: origin.Header, Value: fmt.Appendf(nil, "%s:log@%d.1.1", source, n+1)}
		w.must(b.Append(&record.Record{TimestampMs: time.Now().UnixMilli(), Value: []byte(changeValue(n)), Headers: []record.Header{stamp}}))
	}
	frame, err := b.Build(broker.FrameRoom, record.CodecZstd)
	w.must(err)
	w.call(func(d time.Time, done func(error)) {
		p := broker.Produce{Topic: w.name, Partition: record.Partition(partition), Acks: -1, Frame: frame, Deadline: d}
		member.Produce(p, func(a broker.Produced) { done(a.Err) })
	})
}

// tableSink is a sink that keeps tables, in a share of which another connector has taken some bytes.
func (w *world) tableSink(to *target, taken int64) runner.Attempt {
	sink := w.attempt(to.plugin())
	sink.Plugin.Tables, sink.Memory = true, budget.NewPool(share)
	sink.Memory.Account("another").Force(taken)
	return sink
}

// Goal: the queues of a sink that keeps tables are charged, shrink in a full share, and keep the source's order. Method: four partitions
// have one batch each before the sink starts. The batches are compressed, so the charge for the fetch is small.
func TestQueuesFollowTheShare(t *testing.T) {
	for name, taken := range map[string]int64{"full": share, "empty": 0} {
		t.Run(name, func(t *testing.T) {
			w, to := newWorld(t, 4), &target{}
			for p := range 4 {
				w.writeChanges("db", p, 400, 4)
			}
			sink, next, largest := w.tableSink(to, taken), 0, 0
			to.refuse = func(records []connect.Record) error {
				largest = max(largest, 1000*len(records))
				if used := sink.Memory.Usage(0).Used - taken; len(records) > 100 && used < 500*int64(len(records)) {
					t.Errorf("%d records are charged with %d bytes", len(records), used)
				}
				for _, r := range records {
					if r.Value.Tree != changeValue(next) {
						t.Errorf("change %d is %.8v", next, r.Value.Tree)
					}
					next++
				}
				return nil
			}
			running := w.start(sink)
			w.until("all changes are in the target", to.has(1600, 1600))
			w.must(running.stop())
			if used := sink.Memory.Usage(0).Used; used != taken || (largest <= 256<<10) != (taken == share) {
				t.Errorf("writes of up to %d bytes; %d bytes are in use at the end", largest, used)
			}
		})
	}
}

// Goal: a full share does not keep a change from the later row that it needs. Method: the first of 900 is accepted only with the last.
func TestQueuesGrowForARejectedChange(t *testing.T) {
	w := newWorld(t, 1)
	w.writeChanges("db", 0, 900, 1)
	to := &target{refuse: func(records []connect.Record) error {
		if find(records, changeValue(899)) < 0 {
			return connect.Early{{Err: errors.New("its parent is missing")}}
		}
		return nil
	}}
	w.start(w.tableSink(to, share))
	w.until("all changes are in the target", to.has(900, 900))
}

// Goal: a rejected change gets the row that it needs, although that is written after its queue has filled. Method: 100 changes are
// rejected until there are 101.
func TestQueuesFetchALateRow(t *testing.T) {
	w := newWorld(t, 1)
	w.writeChanges("db", 0, 100, 0)
	var rejected atomic.Bool
	to := &target{refuse: func(records []connect.Record) error {
		if len(records) > 100 {
			return nil
		}
		if len(records) == 100 {
			rejected.Store(true)
		}
		return connect.Early{{Err: errors.New("its parent is missing")}}
	}}
	w.start(w.tableSink(to, share))
	w.until("all changes are rejected", rejected.Load)
	w.writeChanges("db", 0, 1, 0)
	w.until("all changes are in the target", to.has(1, 101))
}

// Goal: rejected queues overdraw a full share by little together, and all complete. Method: the first change of each of 12 partitions
// needs a later one, and the first large Writes fail anyway. In the source's order, the partitions alternate or follow each other.
func TestQueuesOfManyRejectedChanges(t *testing.T) {
	for name, c := range map[string]struct {
		step, values int
		needed       record.Offset
	}{"interleaved": {12, 12 * 900, 149}, "consecutive": {0, 12, 899}} {
		t.Run(name, func(t *testing.T) {
			w, to := newWorld(t, 12), &target{}
			for p := range 12 {
				w.writeChanges("db", p, 900, c.step)
			}
			sink, large, peak := w.tableSink(to, share), 0, int64(0)
			to.refuse = func(records []connect.Record) error {
				peak = max(peak, sink.Memory.Usage(0).Used-share)
				if len(records) >= 900 {
					large++
				}
				var early connect.Early
				for i, r := range records {
					isParent := func(o connect.Record) bool { return o.Place.Number == r.Place.Number && o.Place.Offset == c.needed }
					if r.Place.Offset == 0 && (large < 5 || !slices.ContainsFunc(records, isParent)) {
						early = append(early, connect.Refusal{Index: i, Err: errors.New("its parent is missing")})
					}
				}
				if early == nil {
					return nil
				}
				return early
			}
			running := w.start(sink)
			w.until("all changes are in the target", to.has(c.values, 12*900))
			w.must(running.stop())
			if peak > 8<<20 {
				t.Errorf("the share is overdrawn by %d bytes", peak)
			}
		})
	}
}

// Goal: queues that wait for each other complete or fail, and never hang. Method: in a full share, two partitions have a source each, so
// one must be read to its end first.
func TestQueuesOfSeveralSources(t *testing.T) {
	sinkOf := func(w *world, to *target, count int) runner.Attempt {
		w.writeChanges("one", 0, count, 2)
		w.writeChanges("two", 1, count, 2)
		return w.tableSink(to, share)
	}
	t.Run("fits", func(t *testing.T) {
		w, to := newWorld(t, 2), &target{}
		w.start(sinkOf(w, to, 900))
		w.until("all changes are in the target", to.has(1800, 1800))
	})
	t.Run("too large", func(t *testing.T) {
		w := newWorld(t, 2)
		if err := w.run(sinkOf(w, &target{}, 2500)); err == nil || !strings.Contains(err.Error(), "one sink for each source") {
			t.Errorf("the attempt ends with %v", err)
		}
	})
}
