//go:build node || integration

package runner_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// Goal: records arrive where Kafka's clients would put them, with their origin, and the source gets the acknowledgement. Method:
// keyed, keyless and pinned records go to a topic that is missing, through a port that loses the first response of each
// partition.
func TestSourceWritesAndHears(t *testing.T) {
	w := newWorld(t, 0)
	s := w.script(3, 1200)
	s.change = func(n int, r *connect.Record) {
		switch r.Headers = []record.Header{{Key: origin.Header, Value: []byte("foreign")}}; r.Position.Where {
		case "0":
			keyed(n, r)
		case "1":
			r.Pinned, r.Place.Number = true, 3
		}
	}
	l := w.attempt(s.plugin())
	var answered sync.Map
	l.Creation, l.Port = runner.Creation{Partitions: 4}, between{member, func(p broker.Produce, done func(broker.Produced)) {
		member.Produce(p, func(a broker.Produced) {
			if _, again := answered.LoadOrStore(fmt.Sprint(p.Topic, p.Partition), true); !again {
				a = broker.Produced{Err: fault.New(fault.RequestTimedOut, "lost")}
			}
			done(a)
		})
	}}
	w.ends(l, nil)
	w.has(w.name, 3600, 0)
	for _, r := range w.read(w.name) {
		where, n, _ := strings.Cut(string(r.Value), "-")
		want := map[string]record.Partition{"0": record.PartitionFor(r.Key, 4), "1": 3, "2": record.PartitionFor([]byte("2"), 4)}[where]
		p, _ := origin.Parse([]byte(r.header(origin.Header)))
		if r.partition != want || r.header(origin.Header) != w.name+":"+where+"@"+n || s.stored[p].Offset != r.Offset {
			t.Fatalf("%s is in partition %d at %d, from %q, and told at %v", r.Value, r.partition, r.Offset, r.header(origin.Header), s.stored[p])
		}
	}
	st := l.Progress.Status()
	if !st.Finished || st.In != 3600 || st.Out != 3600 || !slices.Equal(st.Topics, []string{w.name}) || s.heard("2") != 1200 {
		t.Errorf("status %+v, heard %d", st, s.heard("2"))
	}
	w.ends(l, runner.ErrFenced) // an epoch serves one attempt
}

// Goal: nothing is lost or repeated, dead letters included, whatever ends an attempt. Method: attempts crash before their rows
// and in the middle of a batch set, end while they catch up, and are split anew; partitions are added. The control is a source
// that gets no read-back.
func TestCrashesRepeatNothing(t *testing.T) {
	for _, atLeastOnce := range []bool{false, true} {
		t.Run(fmt.Sprint("at least once ", atLeastOnce), func(t *testing.T) {
			w := newWorld(t, 2)
			place := func(to, tasks int) []runner.Attempt {
				s := w.script(3, to)
				s.change, s.atLeastOnce = keyed, atLeastOnce
				attempts := w.place(s.plugin(), tasks)
				for i := range attempts {
					attempts[i].Value = text{"1-50", errBad}
					attempts[i].Transform = func(r *connect.Record) (bool, error) { return r.Value.Tree != "2-60", nil }
				}
				return attempts
			}
			w.ends(crashing(place(600, 1)[0]), errCrash)
			w.ends(crashing(place(100, 1)[0]), errCrash)
			w.ends(place(40, 1)[0], nil) // its rows stand before what it has not passed
			half := place(900, 1)[0]
			half.Port = refusing(func(p broker.Produce) bool { return p.Partition == 1 || hasPosition(p) })
			w.ends(half, errCrash)
			w.grow(3)
			three := place(1000, 3)
			w.ends(crashing(three[2]), errCrash)
			w.ends(crashing(three[1]), errCrash)
			two := place(1100, 2)
			w.ends(two[1], nil)
			w.ends(crashing(two[0]), errCrash)
			w.ends(place(1200, 1)[0], nil)

			values, repeats := census(append(w.read(w.name), w.deadLetters()...))
			if values != 3599 || (repeats > 0) != atLeastOnce {
				t.Fatalf("%d values, %d repeats", values, repeats)
			}
			left := map[string]bool{}
			for _, row := range w.read(runner.PositionsTopic(w.name)) {
				stays := strings.HasPrefix(string(row.Key), "output/") || strings.HasPrefix(string(row.Key), "degraded/")
				if left[string(row.Key)] = true; row.Value == nil || stays {
					delete(left, string(row.Key))
				}
			}
			if len(left) != 3 {
				t.Errorf("rows are left: %v", left)
			}
		})
	}
}

// Goal: an attempt that has not heard of its end writes no record and no row, and its source hears nothing. Method: a batch of it
// is held back until the next attempt has finished, which is of the same task, of another producer of it, or of another task that
// has got its Where.
func TestLivesThatOverlap(t *testing.T) {
	for _, c := range []string{"records", "row", "former producer", "peer", "retired task", "retired task that is not told of"} {
		t.Run(c, func(t *testing.T) {
			w := newWorld(t, 1)
			s := w.script(2, 100)
			old := w.place(s.plugin(), 2)[1]
			held, release := make(chan struct{}), make(chan struct{})
			hold := sync.OnceFunc(func() { close(held) })
			old.Port = between{member, func(p broker.Produce, done func(broker.Produced)) {
				if c == "row" && hasPosition(p) || c != "row" && p.Topic == w.name {
					hold()
					select {
					case <-release:
					case <-t.Context().Done():
					}
				}
				member.Produce(p, done)
			}}
			zombie := w.start(old)
			<-held
			next, want := w.place(w.script(2, 200).plugin(), 2)[1], 200
			switch c {
			case "former producer":
				next.Producer = host.Producer{ID: w.id + 5, Former: old.Producer.ID}
			case "peer":
				next.Producer, next.Peers = next.Peers[0], []host.Producer{next.Producer}
			case "retired task", "retired task that is not told of":
				if next, want = w.attempt(next.Plugin), 400; c == "retired task" {
					next.Retired = []host.Producer{old.Producer}
				}
			}
			w.ends(next, nil)
			close(release)
			if err := zombie.wait(); !errors.Is(err, runner.ErrFenced) || s.heard("1") != 0 {
				t.Fatalf("the old attempt ends with %v, and has heard of %d", err, s.heard("1"))
			}
			w.has(w.name, want, 0)
		})
	}
}

// Goal: offsets that a user sets win over the read-back, and a topic that is made again gets all that no row has passed. Method:
// each is done after a crash, and the repeats are counted.
func TestPositionsOfASourceFromOutside(t *testing.T) {
	w := newWorld(t, 1)
	attempt := func(to int) runner.Attempt { return w.attempt(w.script(2, to).plugin()) }
	outside := runner.Attempt{Port: member, Plugin: w.script(0, 0).plugin(), Task: connect.Task{Connector: w.name}}
	w.ends(attempt(10), nil)
	w.ends(crashing(attempt(20)), errCrash)
	back := connect.Position{Where: "0", At: connect.Mark{5}, Note: "n"}
	w.must(runner.AlterPositions(t.Context(), outside, runner.Positions{Source: []connect.Position{back}}))
	got, err := runner.ReadPositions(t.Context(), outside)
	if err != nil || !slices.Equal(got.Source, []connect.Position{back, {Where: "1", At: connect.Mark{10}}}) {
		t.Fatal(got, err)
	}
	s := w.script(2, 20)
	w.ends(w.attempt(s.plugin()), nil)
	if w.has(w.name, 40, 15); s.written != 10 {
		t.Errorf("the source is told of %d written records", s.written)
	}

	w.ends(crashing(attempt(30)), errCrash)
	w.remake()
	w.ends(crashing(attempt(30)), errCrash)
	w.has(w.name, 20, 0)

	w.must(runner.DeletePositions(t.Context(), outside))
	w.must(runner.DeletePositions(t.Context(), outside))
	w.ends(attempt(30), nil)
	w.has(w.name, 60, 20)
	if err := runner.AlterPositions(t.Context(), outside, runner.Positions{Source: []connect.Position{{}}}); err == nil {
		t.Error("a position without a Where is taken")
	}
}

// Goal: rows come while records come without a pause, and none while nothing moves. Method: a source without an end must hear twice; one
// that has caught up is watched until another connector has been through three rows.
func TestRowsComeUnderLoadOnly(t *testing.T) {
	w := newWorld(t, 1)
	quiet := w.script(1, 10)
	quiet.endless = true
	l := w.attempt(quiet.plugin())
	idle := w.start(l)
	w.until("the quiet source has heard", func() bool { return quiet.heard("0") == 10 })
	rows := len(w.read(runner.PositionsTopic(w.name)))

	busy := w.script(1, 1<<40)
	busy.change = func(n int, r *connect.Record) {
		if n%100 != 0 {
			r.Topic = ""
		}
	}
	other := w.attempt(busy.plugin())
	other.Task.Connector, other.Producer.ID = w.name+"-busy", w.id+5
	loaded := w.start(other)
	for range 3 {
		was := busy.heard("0")
		w.until("the busy source has heard again", func() bool { return busy.heard("0") > was })
	}
	if now, st := len(w.read(runner.PositionsTopic(w.name))), l.Progress.Status(); now != rows || !st.Opened || st.LagBytes != 7 {
		t.Errorf("%d rows have become %d; status %+v", rows, now, st)
	}
	w.must(errors.Join(idle.stop(), loaded.stop()))
	if out := other.Progress.Status().Out; int(out) != busy.heard("0")/100 {
		t.Errorf("%d records are written at the stop, and the source has heard of %d", out, busy.heard("0"))
	}
}

// Goal: tens of thousands of Wheres, whose rows fill several batches, are recovered. Method: a crash, and an attempt to the end.
func TestManyWheres(t *testing.T) {
	w := newWorld(t, 2)
	w.ends(crashing(w.attempt(w.script(20_000, 1).plugin())), errCrash)
	l := w.attempt(w.script(20_000, 1).plugin())
	w.ends(l, nil)
	w.has(w.name, 20_000, 0)
	if got, err := runner.ReadPositions(t.Context(), l); err != nil || len(got.Source) != 20_000 {
		t.Fatal(len(got.Source), err)
	}
}

// once is a source of one Read.
type once struct {
	counter
	records []connect.Record
}

func (o *once) Read(context.Context) (records []connect.Record, err error) {
	if records, o.records = o.records, nil; records == nil {
		return nil, io.EOF
	}
	return records, nil
}

// Goal: a name that comes back after its Where was gone is a new sequence. Method: one Read has both, with the same marks, and
// the attempt crashes at the row of the second; the next attempt reads that again.
func TestWhereThatComesBack(t *testing.T) {
	w := newWorld(t, 1)
	numbered := func(value string, n uint64) connect.Record {
		return connect.Record{Topic: w.name, Value: data.Text(value), Position: connect.Position{Where: "f", At: connect.Mark{n}}}
	}
	attempt := func(records ...connect.Record) runner.Attempt {
		return w.attempt(connect.Plugin{Guarantee: connect.ExactlyOnce, Source: func(connect.Task) connect.Source {
			return &once{counter{script: w.script(0, 0)}, records}
		}})
	}
	l := attempt(numbered("a", 1), numbered("b", 2), connect.Record{Position: connect.Position{Where: "f", Gone: true}}, numbered("c", 1))
	l.Port = refusing(func(p broker.Produce) bool { return bytes.Contains(p.Frame, []byte(`"at":[1,`)) })
	w.ends(l, errCrash)
	w.ends(attempt(numbered("c", 1), numbered("d", 2)), nil)
	w.has(w.name, 4, 0)
}

// Goal: a bad record of a source costs itself only. Method: one of each kind among 100,000 good ones.
func TestBadRecordsOfASource(t *testing.T) {
	w := newWorld(t, 1, "cleanup.policy=compact")
	spoil := []func(*connect.Record){
		func(r *connect.Record) { r.Bad = errBad },
		func(r *connect.Record) { r.Value = data.Text("transform") },
		func(r *connect.Record) { r.Value = data.Text("converter") },
		func(r *connect.Record) { r.Value = data.Text(strings.Repeat("x", 3<<20)) },
		func(r *connect.Record) { r.Topic = "no name" },
		func(r *connect.Record) { r.Topic = "__consumer_offsets" },
		func(r *connect.Record) { r.Topic = runner.PositionsTopic(w.name) },
		func(r *connect.Record) { r.Key = data.Value{} },
		func(r *connect.Record) { r.Time = time.Now().AddDate(1, 0, 0) },
		func(r *connect.Record) { r.Pinned, r.Place.Number = true, 1 },
	}
	s := w.script(1, 100_000+len(spoil))
	s.change = func(n int, r *connect.Record) {
		if r.Key = r.Value; n%10_000 == 0 {
			spoil[n/10_000-1](r)
		}
	}
	l := w.attempt(s.plugin())
	l.Errors.Written = true // or the large record would stop it
	l.Value, l.Transform = text{"converter", errBad}, func(r *connect.Record) (bool, error) {
		if r.Value.Tree == "transform" {
			return false, errBad
		}
		return true, nil
	}
	w.ends(l, nil)
	var stages []string
	dead := w.deadLetters()
	for i, r := range dead {
		stages = append(stages, r.header("__connect.errors.stage"))
		if r.header(origin.Header) != w.name+":0@"+strconv.Itoa(10_000*(i+1)) || r.header(runner.HeaderCut) != "" {
			t.Errorf("dead letter %d has %q", i, r.Headers)
		}
	}
	want := append([]string{"TASK_POLL", "TRANSFORMATION", "VALUE_CONVERTER"}, slices.Repeat([]string{"KAFKA_PRODUCE"}, 7)...)
	if st := l.Progress.Status(); !slices.Equal(stages, want) || st.Out != 100_000 || st.Dead != 10 || len(dead[3].Value) != 3<<20 {
		t.Errorf("stages %v, status %+v", stages, st)
	}
}

// inflate makes one value so many bytes long.
func inflate(value string, size int) connect.Step {
	return func(r *connect.Record) (bool, error) {
		if r.Value.Tree == value {
			r.Value = data.Text(strings.Repeat("x", size))
		}
		return true, nil
	}
}

// Goal: what is no fault of a record ends the attempt, fatally only where another is of no use, and loses nothing. Method: one
// attempt for each cause meets record 5; the last one has no fault.
func TestWhatEndsASource(t *testing.T) {
	w := newWorld(t, 1)
	var requested atomic.Int64
	for _, c := range []struct {
		change func(*runner.Attempt)
		text   string
		fatal  bool
	}{
		{func(l *runner.Attempt) {
			l.Allow = func(runner.Use, string) error { requested.Add(1); return errCrash }
		}, "crash", false},
		{func(l *runner.Attempt) { l.Value, l.Errors.Fatal = text{"0-5", errBad}, true }, w.name + ":0@5", true},
		{func(l *runner.Attempt) { l.Value, l.Plugin.Changes = text{"0-5", errBad}, true }, "errors.tolerance=all", true},
		{func(l *runner.Attempt) { l.Transform = inflate("0-5", 2<<20) }, "max.message.bytes=10485760", true},
		{func(l *runner.Attempt) { l.Transform, l.Errors.Written = inflate("0-5", 11<<20), true }, "no topic takes more", true},
		{func(l *runner.Attempt) { l.Value = text{"0-5", serde.ErrUnavailable} }, "registry", false},
		{func(l *runner.Attempt) { l.Value = text{"0-5", serde.ErrUnusable} }, "cannot be used", true},
		{func(l *runner.Attempt) { l.Transform = func(*connect.Record) (bool, error) { panic("oh") } }, "panic", false},
		{func(l *runner.Attempt) { l.Plugin.Source = func(connect.Task) connect.Source { return nil } }, "panic", false},
		{func(l *runner.Attempt) {
			l.Creation.Never, l.Transform = true, func(r *connect.Record) (bool, error) { r.Topic += "-missing"; return true, nil }
		}, "does not exist", false},
	} {
		l := w.attempt(w.script(1, 9).plugin())
		c.change(&l)
		if err := w.run(l); err == nil || !strings.Contains(err.Error(), c.text) || errors.Is(err, connect.ErrFatal) != c.fatal {
			t.Errorf("%v is not of %q, fatal %v", err, c.text, c.fatal)
		}
	}
	w.has(w.name, 4, 0)
	w.ends(w.attempt(w.script(1, 9).plugin()), nil)
	if w.has(w.name, 9, 0); requested.Load() != 1 || len(w.deadLetters()) != 0 {
		t.Error("a refusal is asked for again, or has made a dead letter")
	}
}

// lines is a source that costs next to nothing.
type lines struct {
	connect.Source
	records []connect.Record
	at, to  uint64
}

func (l *lines) Read(context.Context) ([]connect.Record, error) {
	if l.at >= l.to {
		return nil, io.EOF
	}
	records := l.records[:min(uint64(len(l.records)), l.to-l.at)]
	for i := range records {
		l.at++
		records[i].Position.At[0] = l.at
	}
	return records, nil
}

func (w *world) lines(count int) runner.Attempt {
	line := connect.Record{Topic: w.name, Value: data.Text(strings.Repeat("x", 100)), Position: connect.Position{Where: "file"}}
	return w.attempt(connect.Plugin{Guarantee: connect.ExactlyOnce, Source: func(connect.Task) connect.Source {
		return &lines{Source: &counter{script: w.script(0, 0)}, records: slices.Repeat([]connect.Record{line}, 4096), to: uint64(count)}
	}})
}

func BenchmarkSource(b *testing.B) {
	w := newWorld(b, 1)
	l := w.lines(b.N)
	b.ReportAllocs()
	b.SetBytes(100)
	b.ResetTimer()
	w.ends(l, nil)
}
