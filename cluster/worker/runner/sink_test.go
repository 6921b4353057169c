//go:build node || integration

package runner_test

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/worker/runner"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// target is the other side of sinks.
type target struct {
	refuse func([]connect.Record) error

	mu    sync.Mutex
	got   map[string]int
	total int
	open  int
	held  map[connect.Partition]record.Offset // nil: its sinks are no Holders
}

type (
	taker  struct{ *target }
	holder struct{ taker }
)

func (t *target) plugin() connect.Plugin {
	t.got = map[string]int{}
	holds := t.held != nil
	return connect.Plugin{Name: "target", Sink: func(connect.Task) connect.Sink {
		if holds {
			return holder{taker{t}}
		}
		return taker{t}
	}}
}

func (t *target) locked(f func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f()
}

func (t *target) has(values, total int) func() bool {
	return func() (so bool) {
		t.locked(func() { so = len(t.got) == values && t.total == total })
		return so
	}
}

func (t taker) Open(context.Context, []connect.Partition) error {
	t.locked(func() { t.open++ })
	return nil
}

func (t taker) Close() error {
	t.locked(func() { t.open-- })
	return nil
}

func (t taker) Write(_ context.Context, records []connect.Record) (err error) {
	if t.refuse != nil {
		err = t.refuse(records)
	}
	var rejected connect.Refused
	if err != nil && !errors.As(err, &rejected) {
		return err
	}
	t.locked(func() {
		for i, r := range records {
			if len(rejected) == 0 || rejected[0].Index != i {
				t.got[r.Value.Tree.(string)]++
				t.total++
			}
		}
	})
	return err
}

func (h holder) Held(context.Context) (held map[connect.Partition]record.Offset, err error) {
	h.locked(func() { held = maps.Clone(h.held) })
	return held, nil
}

// fill writes the numbers from first on, each to the partition that it has among so many.
func (w *world) fill(topic string, first, count, partitions int) {
	w.Helper()
	records := make([]connect.Record, count)
	for i := range records {
		records[i] = connect.Record{Topic: topic, Value: data.Text(strconv.Itoa(first + i)), Pinned: true}
		records[i].Place.Number = record.Partition((first + i) % partitions)
	}
	w.must(runner.Deliver(w.Context(), runner.Attempt{Port: member, Task: connect.Task{Connector: "filler"}, Value: text{}}, records))
}

// committed sums the committed offsets of a sink.
func (w *world) committed(l runner.Attempt) (sum int) {
	w.Helper()
	got, err := runner.ReadPositions(w.Context(), l)
	w.must(err)
	for _, p := range got.Sink {
		sum += int(p.Offset)
	}
	return sum
}

// commit is a tool's.
func (w *world) commit(next record.Offset, note string) {
	w.call(func(d time.Time, done func(error)) {
		offsets := []broker.CommitOffset{{Topic: w.name, Offset: next, Metadata: note}}
		member.CommitGroup(broker.CommitGroup{Group: runner.Group(w.name), Generation: -1, Offsets: offsets, Deadline: d},
			func(errs []error) { done(errs[0]) })
	})
}

func find(records []connect.Record, value string) int {
	return slices.IndexFunc(records, func(r connect.Record) bool { return r.Value.Tree == value })
}

// Goal: a bad record of a sink costs itself only, and its dead letter says where it was. Method: among 100,000 one is rejected by
// its index, one makes its batch unfit, one fails in the converter and one in a transform, and one is filtered.
func TestBadRecordsOfASink(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 100_000, 1)
	there := &target{refuse: func(records []connect.Record) error {
		if find(records, "40001") >= 0 {
			return connect.Unfit(errBad)
		}
		if i := find(records, "40002"); i >= 0 {
			return connect.Refused{{Index: i, Err: errBad}}
		}
		return nil
	}}
	l := w.attempt(there.plugin())
	l.Value, l.Transform = text{"60000", errBad}, func(r *connect.Record) (bool, error) {
		if r.Value.Tree == "99999" {
			return true, errBad
		}
		return r.Value.Tree != "7", nil
	}
	attempt := w.start(l)
	w.until("all is committed", func() bool { return w.committed(l) == 100_000 })
	var got []string
	for _, r := range w.deadLetters() {
		const h = "__connect.errors."
		if got = append(got, string(r.Value)+" "+r.header(h+"stage")); r.header(h+"offset") != string(r.Value) ||
			r.header(h+"topic") != w.name || r.header(h+"partition") != "0" || r.header(h+"exception.message") != errBad.Error() {
			t.Errorf("a dead letter has %q", r.Headers)
		}
	}
	w.must(attempt.stop())
	st := l.Progress.Status()
	if !slices.Equal(got, []string{"40001 TASK_PUT", "40002 TASK_PUT", "60000 VALUE_CONVERTER", "99999 TRANSFORMATION"}) ||
		!there.has(99_995, 99_995)() || st.In != 100_000 || st.Out != 99_995 || st.Dead != 4 || st.Filtered != 1 || there.open != 0 {
		t.Errorf("dead letters %v, %d records, status %+v", got, there.total, st)
	}
}

// Goal: sinks that read each other's dead letters do not pass a bad record back and forth. Method: two that reject all take
// turns, each until it has read what there is.
func TestDeadLettersDoNotGoRound(t *testing.T) {
	a := newWorld(t, 1)
	b := &world{TB: t, name: a.name + "-b"}
	a.fill(a.name, 0, 1, 1)
	turn := func(w, other *world, read int) {
		l := w.attempt((&target{refuse: func([]connect.Record) error { return connect.Unfit(errBad) }}).plugin())
		l.Topics = append(l.Topics, runner.DeadLetterTopic(other.name))
		attempt := w.start(l)
		w.until("all is committed", func() bool { return w.committed(l) == read })
		w.must(attempt.stop())
	}
	turn(a, b, 1)
	turn(b, a, 1)
	turn(a, b, 2)
	if first, second := a.deadLetters(), b.deadLetters(); len(first) != 1 || len(second) != 1 {
		t.Errorf("there are %d and %d dead letters, want one of each", len(first), len(second))
	}
}

// Goal: no commit passes a record that is neither over there nor a dead letter. Method: attempts meet a target that is away, one
// that panics, a bad record that is not tolerated, and a dead letter that cannot be written.
func TestWhatEndsASink(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 10, 1)
	l := w.attempt((&target{refuse: func([]connect.Record) error { return errCrash }}).plugin())
	w.ends(l, errCrash)
	panics := &target{refuse: func([]connect.Record) error { panic("oh") }}
	if err := w.run(w.attempt(panics.plugin())); err == nil || panics.open != 0 || w.committed(l) != 0 {
		t.Fatalf("%v, committed %d", err, w.committed(l))
	}
	l = w.attempt((&target{}).plugin())
	l.Value, l.Errors.Fatal = text{"5", errBad}, true
	w.ends(l, connect.ErrFatal)
	l.Errors.Fatal, l.Port = false, refusing(func(broker.Produce) bool { return true })
	if w.ends(l, errCrash); w.committed(l) != 5 {
		t.Errorf("committed %d", w.committed(l))
	}
	l.Errors.Topic = w.name
	w.ends(l, connect.ErrFatal)
}

// Goal: what a Holder holds is not committed. Method: it holds from offset 4 on over a stop, and lets go in the next attempt.
func TestHolderHoldsTheCommit(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 10, 1)
	there := &target{held: map[connect.Partition]record.Offset{{Topic: w.name}: 4}}
	l := w.attempt(there.plugin())
	attempt := w.start(l)
	w.until("all is written", there.has(10, 10))
	if w.must(attempt.stop()); w.committed(l) != 4 {
		t.Fatalf("committed %d", w.committed(l))
	}
	w.start(w.attempt(l.Plugin))
	w.until("the rest is written again", there.has(10, 16))
	there.locked(func() { clear(there.held) })
	w.until("all is committed", func() bool { return w.committed(l) == 10 })
}

// Goal: tasks share all partitions, also those that come later, and read none twice. Method: two tasks follow a pattern while a topic, a
// partition, and a topic that the owner may not read are added; then one topic is made again.
func TestSinksPickUpPartitions(t *testing.T) {
	w := newWorld(t, 0)
	there := &target{}
	attempts := w.place(there.plugin(), 2)
	for _, l := range attempts {
		l.Topics, l.Pattern, l.Allow = nil, regexp.MustCompile("^"+w.name), func(_ runner.Use, name string) error {
			if strings.HasSuffix(name, "secret") {
				return errCrash
			}
			return nil
		}
		w.start(l)
	}
	w.create(w.name, 2)
	w.fill(w.name, 0, 10, 2)
	w.until("the first topic is read", there.has(10, 10))
	w.fill(w.name+"-secret", 100, 10, 1)
	w.fill(w.name+"-b", 10, 10, 1)
	w.grow(3)
	w.fill(w.name, 20, 10, 3)
	w.until("all is read", there.has(30, 30))
	w.until("all is committed", func() bool { return w.committed(attempts[0]) == 30 })
	w.remake()
	w.fill(w.name, 30, 20, 1)
	w.until("the new topic is read", there.has(50, 50))
	if a, b := attempts[0].Progress.Status(), attempts[1].Progress.Status(); a.In == 0 || b.In == 0 {
		t.Errorf("the tasks have read %d and %d", a.In, b.In)
	}
}

// Goal: the offsets of a sink can be moved by any tool, and a former attempt does not keep them back. Method: commits as a tool
// and as a former attempt while it runs, a newer attempt beside it, and the calls for a stopped one.
func TestPositionsOfASinkFromOutside(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 10, 1)
	there := &target{}
	l := w.attempt(there.plugin())
	attempt := w.start(l)
	caughtUp := func() { w.until("all is committed", func() bool { return w.committed(l) == 10 }) }
	caughtUp()
	id := member.Table().Topics[w.name].ID.String()
	w.commit(1, "connect epoch=0 topic="+id+" reading=1 offset=1")
	caughtUp()
	w.commit(7, "connect epoch=1 topic="+id+" reading=1 offset=10") // a tool may keep the note
	w.until("it follows the tool", there.has(10, 13))
	caughtUp()
	w.commit(10, "connect epoch=2 topic="+id+" reading=1 offset=10")
	if err := attempt.wait(); !errors.Is(err, runner.ErrFenced) {
		t.Fatal(err)
	}

	alter := func(p record.Partition, next record.Offset) error {
		to := connect.Place{Partition: connect.Partition{Topic: w.name, Number: p}, Offset: next}
		return runner.AlterPositions(t.Context(), l, runner.Positions{Sink: []connect.Place{to}})
	}
	if w.must(alter(0, 3)); w.committed(l) != 3 || alter(1, 3) == nil {
		t.Error("a position is not set, or one in no partition is")
	}
	if w.must(alter(0, -1)); w.committed(l) != 0 {
		t.Error("a position is not forgotten")
	}
	w.must(errors.Join(alter(0, 3), runner.DeletePositions(t.Context(), l), runner.DeletePositions(t.Context(), l)))
	if w.committed(l) != 0 {
		t.Error("the positions are not deleted")
	}
}

type bookkeeper struct {
	taker
	told *map[connect.Partition]string
}

func (b bookkeeper) Readings(names map[connect.Partition]string) { *b.told = names }

// Goal: the name of a reading lasts until its offset is set or deleted, or its topic is made again. Method: two attempts after
// each of those; each fails at its first Write, so that it has no record to commit.
func TestReadingsKeepTheirNames(t *testing.T) {
	w := newWorld(t, 1)
	var told map[connect.Partition]string
	p := connect.Plugin{Sink: func(connect.Task) connect.Sink {
		return bookkeeper{taker{&target{refuse: func([]connect.Record) error { return errCrash }}}, &told}
	}}
	name := func() string {
		w.ends(w.attempt(p), errCrash)
		return told[connect.Partition{Topic: w.name}]
	}
	seen := map[string]bool{"": true}
	for i, change := range []func(){
		func() {}, func() { w.commit(0, "") }, func() { w.must(runner.DeletePositions(t.Context(), w.attempt(p))) }, w.remake,
	} {
		change()
		w.fill(w.name, 0, 1, 1)
		first, second := name(), name()
		if seen[first] || first != second {
			t.Errorf("after change %d the names are %q and %q; before: %v", i, first, second, seen)
		}
		seen[first] = true
	}
}

// openTransaction writes one record to partition 0.
func (w *world) openTransaction() {
	var by broker.Transactor
	w.call(func(d time.Time, done func(error)) {
		member.InitProducer(broker.InitProducer{TransactionalID: &w.name, Timeout: time.Minute, ID: record.NoProducer, Epoch: -1, Deadline: d},
			func(a broker.InitedProducer) {
				by = broker.Transactor{ID: w.name, Producer: a.ID, Epoch: a.Epoch}
				done(a.Err)
			})
	})
	var b record.Builder
	w.must(b.Append(&record.Record{TimestampMs: 1, Value: []byte("aborted")}))
	b.StampTransactional(by.Producer, by.Epoch, 0)
	frame, err := b.Build(broker.FrameRoom, record.CodecNone)
	w.must(err)
	w.call(func(d time.Time, done func(error)) {
		p := broker.Produce{Topic: w.name, Acks: -1, Frame: frame, Deadline: d, TransactionalID: w.name, Enlist: true}
		member.Produce(p, func(a broker.Produced) { done(a.Err) })
	})
}

// Goal: a sink reads only what is committed, and gets over markers. Method: an aborted transaction lies between two plain batches.
func TestSinkLeavesOutWhatIsAborted(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 2, 1)
	w.openTransaction()
	w.fill(w.name, 2, 2, 1)
	w.call(func(d time.Time, done func(error)) { member.AbortTransaction(who, w.name, d, done) })
	there := &target{}
	l := w.attempt(there.plugin())
	w.start(l)
	w.until("the marker is passed", func() bool { return w.committed(l) == 6 })
	if !there.has(4, 4)() {
		t.Error("it has not got the four plain records alone")
	}
}

// Goal: a preview shows what would become of records, and leaves nothing behind. Method: a source and a sink with a record that is
// filtered and one that is bad.
func TestPreview(t *testing.T) {
	w := newWorld(t, 0)
	show := func(p connect.Plugin, n int, filtered, bad string) (shown []string) {
		l := w.attempt(p)
		l.Value, l.Transform = text{bad, errBad}, func(r *connect.Record) (bool, error) { return r.Value.Tree != filtered, nil }
		all, err := runner.Preview(t.Context(), l, n)
		w.must(err)
		for _, v := range all {
			shown = append(shown, string(v.Value)+map[bool]string{true: " filtered"}[v.Filtered]+map[bool]string{true: " bad"}[v.Err != nil])
		}
		return shown
	}
	if got := show(w.script(1, 9).plugin(), 3, "0-2", "0-3"); !slices.Equal(got, []string{"0-1", " filtered", " bad"}) {
		t.Errorf("of the source: %q", got)
	}
	for name := range member.Table().Topics {
		if strings.Contains(name, w.name) {
			t.Errorf("topic %s was made", name)
		}
	}
	w.fill(w.name, 0, 3, 1)
	if got := show((&target{}).plugin(), 5, "1", "2"); !slices.Equal(got, []string{"0", "1 filtered", "2 bad"}) {
		t.Errorf("of the sink: %q", got)
	}
}

// Goal: a plugin can emit records, shape topics and advance groups. Method: a sink does so in its first Write, each of the last two twice.
func TestClusterOfATask(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 1, 1)
	out, ctx := w.name+"-out", t.Context()
	l := w.attempt(connect.Plugin{Sink: func(task connect.Task) connect.Sink {
		c := task.Cluster
		advance := func(to record.Offset) error {
			return c.Advance(ctx, runner.Group(out), map[connect.Partition]record.Offset{{Topic: out}: to, {Topic: "none"}: 1})
		}
		return taker{&target{refuse: func([]connect.Record) error {
			w.must(c.Shape(ctx, out, 1, map[string]string{"retention.ms": "5000000", "no.such": "1"}))
			w.must(c.Shape(ctx, out, 2, map[string]string{"retention.ms": "6000000", "cleanup.policy": "?"}))
			w.must(errors.Join(c.Emit(ctx, []connect.Record{{Topic: out, Value: data.Text("v")}}), advance(5), advance(3)))
			return errCrash
		}}}
	}})
	if err := runner.Run(ctx, l); !errors.Is(err, errCrash) {
		t.Fatal(err)
	}
	w.has(out, 1, 0)
	l.Task.Connector = out
	if topic := member.Table().Topics[out]; len(topic.Partitions) != 2 || topic.Config.RetentionMs != 6000000 || w.committed(l) != 5 {
		t.Errorf("topic %+v, committed %d", topic, w.committed(l))
	}
}

// drain is a sink that costs next to nothing, and ends its attempt after so many records.
type drain struct {
	taker
	left int
}

func (d *drain) Write(_ context.Context, records []connect.Record) error {
	if d.left -= len(records); d.left <= 0 {
		return errCrash
	}
	return nil
}

func BenchmarkSink(b *testing.B) {
	w := newWorld(b, 1)
	w.ends(w.lines(b.N), nil)
	l := w.attempt(connect.Plugin{Sink: func(connect.Task) connect.Sink { return &drain{taker{&target{}}, b.N} }})
	b.ReportAllocs()
	b.SetBytes(100)
	b.ResetTimer()
	w.ends(l, errCrash)
}

// lender overwrites what it has lent when it gets it back, and lends nothing to a fetch that does not borrow.
type lender struct {
	runner.Port
	out *atomic.Int64
}

func (l lender) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	return l.Port.Fetch(f, func(a broker.Fetched) {
		lent, release := bytes.Join(a.Partitions[0].Batches, nil), a.Release
		if a.Partitions[0].Batches = nil; f.Borrow && len(lent) > 0 {
			a.Partitions[0].Batches = [][]byte{lent[:len(lent)/2], lent[len(lent)/2:]}
		}
		l.out.Add(1)
		a.Release = func() { clear(lent); release(); l.out.Add(-1) }
		done(a)
	})
}

// Goal: a sink borrows what it reads, which spares the store a copy, and keeps none of it. Method: a port that lends in pieces.
func TestSinkBorrows(t *testing.T) {
	w := newWorld(t, 1)
	w.fill(w.name, 0, 10, 1)
	there, out := &target{}, new(atomic.Int64)
	l := w.attempt(there.plugin())
	l.Port = lender{member, out}
	attempt := w.start(l)
	w.until("all is written", there.has(10, 10))
	w.must(attempt.stop())
	w.until("all is given back", func() bool { return out.Load() == 0 })
}
