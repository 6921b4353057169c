//go:build node || integration

package runner_test

import (
	"bytes"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// keyedAttempt is that of a source with one Where, whose 17 keys come again and again.
func (w *world) keyedAttempt(to int) runner.Attempt {
	s := w.script(1, to)
	s.change = keyed
	return w.attempt(s.plugin())
}

// trim does what retention does.
func (w *world) trim(p record.Partition, to record.Offset) {
	w.call(func(d time.Time, done func(error)) {
		member.DeleteRecords(who, []broker.DeleteRecords{{Topic: w.name, Partition: p, To: to}}, d,
			func(a []broker.DeletedRecords) { done(a[0].Err) })
	})
}

// written counts the records that the topic has ever got, also those that are gone.
func (w *world) written() (n int) {
	for p := range member.Table().Topics[w.name].Partitions {
		w.call(func(d time.Time, done func(error)) {
			member.Fence(broker.Fence{Topic: w.name, Partition: record.Partition(p), OnlyLook: true, Deadline: d}, func(a broker.Fenced) {
				n += int(a.End)
				done(a.Err)
			})
		})
	}
	return n
}

// Goal: what retention has taken of a span is not written again, unless nothing is left of it in its partition. Method: two
// attempts crash, the topic is trimmed and gets a partition, and a third attempt ends; the ends of the partitions tell what was
// ever written.
func TestReadBackAfterRetention(t *testing.T) {
	for name, c := range map[string]struct {
		to   record.Offset
		want int
	}{"within a batch": {50, 300}, "all of the first life": {100, 300}, "all": {200, 500}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1)
			w.ends(crashing(w.keyedAttempt(100)), errCrash)
			w.ends(crashing(w.keyedAttempt(200)), errCrash)
			w.trim(0, c.to)
			w.grow(2)
			if w.ends(w.keyedAttempt(300), nil); w.written() != c.want {
				t.Errorf("%d records were written, not %d", w.written(), c.want)
			}
		})
	}
}

// compacted shows a world's topic as compaction leaves it. The node takes half a minute to get round to that.
type compacted struct {
	runner.Port
	*world
}

func (c compacted) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	if f.Partitions[0].Topic != c.name {
		return c.Port.Fetch(f, done)
	}
	newest := map[string]record.Offset{}
	for _, r := range c.read(c.name) {
		newest[string(r.Key)] = r.Offset
	}
	return c.Port.Fetch(f, func(a broker.Fetched) {
		var left []byte
		for rest := bytes.Join(a.Partitions[0].Batches, nil); len(rest) > 0; {
			var b record.Batch
			b, rest, _ = record.Next(rest)
			left, _, _ = new(record.Filter).Append(left, b, 0, func(r record.Record) bool { return newest[string(r.Key)] == r.Offset })
		}
		a.Partitions[0].Batches = [][]byte{left}
		done(a)
	})
}

// Goal: what compaction has taken of a span is not written again after the value that replaced it, and what was never written is.
// Method: an attempt that reaches one of two partitions crashes; the topic gets a third, and the next attempt finds it compacted.
func TestReadBackAfterCompaction(t *testing.T) {
	w := newWorld(t, 2, "cleanup.policy=compact")
	half := w.keyedAttempt(400)
	half.Port = between{member, func(p broker.Produce, done func(broker.Produced)) {
		if p.Topic != w.name || p.Partition == 0 {
			refusing(hasPosition).Produce(p, done)
		} else {
			done(broker.Produced{}) // so the crash comes at the row, when the other partition has its batch
		}
	}}
	w.ends(half, errCrash)
	w.grow(3)
	next := w.keyedAttempt(400)
	next.Port = compacted{member, w}
	w.ends(next, nil)
	newest := map[string]int{}
	for _, r := range w.read(w.name) {
		newest[string(r.Key)], _ = strconv.Atoi(strings.TrimPrefix(string(r.Value), "0-"))
	}
	for key, n := range newest {
		if n <= 400-17 {
			t.Errorf("the newest value of %s is %d", key, n)
		}
	}
	if len(newest) != 17 || w.written() != 400 {
		t.Errorf("%d keys, and %d records were written", len(newest), w.written())
	}
}

// Goal: an attempt follows its topic, and the next one finds what it wrote there. Method: between two of its Reads the topic gets
// a partition, or is made again; the attempt crashes at the first row after that.
func TestTopicChangesUnderALife(t *testing.T) {
	const first = 501 // records of a Read
	for name, c := range map[string]struct {
		change func(*world)
		want   int
	}{"more partitions": {func(w *world) { w.grow(3) }, 1000}, "made again": {(*world).remake, 1000 - first}} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 2)
			s, changed := w.script(1, 900), make(chan struct{})
			s.change = func(n int, r *connect.Record) {
				if keyed(n, r); n == first+1 {
					select {
					case <-changed:
					case <-t.Context().Done():
					}
				}
			}
			l := w.attempt(s.plugin())
			l.Port = refusing(func(p broker.Produce) bool { return strings.Contains(string(p.Frame), `"at":[900,`) })
			attempt := w.start(l)
			w.until("the first Read has its row", func() bool {
				got, err := runner.ReadPositions(t.Context(), l)
				return err == nil && len(got.Source) > 0
			})
			c.change(w)
			close(changed)
			if err := attempt.wait(); !errors.Is(err, errCrash) {
				t.Fatal(err)
			}
			w.ends(w.keyedAttempt(1000), nil)
			w.has(w.name, c.want, 0)
		})
	}
}
