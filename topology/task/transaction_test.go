package task_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

// transactions is the coordinator of a stateWorld.
type transactions struct {
	owner     record.Epoch // the task attempt that may write; 0: none
	open      []written
	began     time.Time // with the first of them
	ending    bool      // a Commit was asked for, and has not succeeded
	ended     bool      // but the transaction has
	forgetful bool      // negative control: an abort takes nothing back
}

// written is a batch of the open transaction.
type written struct {
	log *partLog
	at  int
}

func newExactWorld(t *testing.T, rng *rand.Rand, build func(*topology.Builder)) *stateWorld {
	t.Helper()
	return newStateWorld(t, rng, build, topology.ExactlyOnce())
}

// abort ends the open transaction, and lets a task attempt write the next one.
func (x *transactions) abort(next record.Epoch) {
	for _, b := range x.open {
		if !x.forgetful {
			b.log.batches[b.at] = b.log.batches[b.at].AppendEmptied(nil)
		}
	}
	x.mark(false)
	*x = transactions{owner: next, forgetful: x.forgetful}
}

// mark writes the markers of the open transaction.
func (x *transactions) mark(commit bool) {
	marked := map[*partLog]bool{}
	for _, b := range x.open {
		if !marked[b.log] {
			b.log.append(record.Marker{Commit: commit}.Frame(0, 0))
		}
		marked[b.log] = true
	}
	x.open = nil
}

var errFenced = fault.New(fault.ProducerFenced, "the transaction is another life's")

func (p statePorts) TakeOver(_ task.ID, _ task.TakeOver, done func(task.TakenOver)) {
	p.w.transacts = true
	p.w.later(func() {
		err := p.sometimes(4)
		if err == nil {
			p.w.transactions.abort(p.life)
		}
		done(task.TakenOver{Err: err})
	})
}

// within notes the batch that a task attempt is about to append.
func (p statePorts) within(s task.Send, l *partLog) error {
	x := &p.w.transactions
	switch {
	case !s.Within:
		return nil
	case x.owner != p.life:
		return errFenced
	case x.ending:
		p.w.fail("a batch is sent while its transaction ends")
	}
	if len(x.open) == 0 {
		x.began = p.w.now
	}
	x.open = append(x.open, written{l, len(l.batches)})
	return nil
}

// end commits the transaction. The answer may get lost.
func (p statePorts) end(c task.Commit) error {
	x := &p.w.transactions
	if x.owner != p.life {
		return errFenced
	}
	x.ending = true
	if err := p.sometimes(5); err != nil {
		return err
	}
	if !x.ended {
		if len(x.open) > 0 {
			p.w.longest = max(p.w.longest, p.w.now.Sub(x.began))
		}
		x.mark(true)
		x.ended = true
		for _, o := range c.Offsets {
			p.w.offsets[o.Topic], p.w.notes[o.Topic] = o.Next, o.Note
		}
		p.w.checkWhole()
	}
	err := p.sometimes(5)
	x.ending, x.ended = err != nil, err != nil
	return err
}

// checkWhole compares what a commit of keeping makes visible: one count for each number before the position, and with
// ExactlyOnce one result.
func (w *stateWorld) checkWhole() {
	if !w.checksWhole {
		return
	}
	var counted int64
	for _, row := range w.replay(counts.Name()) {
		n, _, err := counts.DecodeValue("app", []byte(row))
		if err != nil {
			w.t.Fatal(err)
		}
		counted += n
	}
	if at, out := int64(w.offsets["numbers"]), w.log("results").records(); counted != at || out < at || out > at && w.graph.ExactlyOnce {
		w.fail("a commit at offset %d has %d counted and %d results", at, counted, out)
	}
}

func (l *partLog) records() (n int64) {
	for _, b := range l.batches {
		if !b.Control() {
			n += int64(b.Count())
		}
	}
	return n
}

// Goal: every transaction has the outputs and rows of exactly the records before its position, whatever is cut off. Method: the
// world of TestStoresFollowTheirChangelogs with a coordinator that loses answers and aborts by itself; each commit is looked at. In
// the control aborts take nothing back.
func TestTransactionsAreWhole(t *testing.T) {
	found := 0
	for seed := range uint64(300) {
		w := newExactWorld(t, rand.New(rand.NewPCG(seed, 3)), keeping)
		if err := w.play(seed%3 > 0); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if len(w.seen.wiped) > 0 {
			t.Fatalf("seed %d: rows were wiped: %v", seed, w.seen.wiped)
		}
		if seed < 60 {
			w = newExactWorld(t, rand.New(rand.NewPCG(seed, 3)), keeping)
			if w.transactions.forgetful = true; w.play(true) != nil {
				found++
			}
		}
	}
	if found < 10 {
		t.Fatalf("only %d of 60 runs without aborts were found out", found)
	}
}

// Goal: queries see no row of a transaction that has not ended, and the caller learns when the rows have it. Method: look at the
// published rows at every event.
func TestRowsAreAppliedBehindTheTransaction(t *testing.T) {
	w := newExactWorld(t, nil, keeping)
	var view *task.View
	w.tune = func(c *task.Config) { c.Publish = func(v *task.View) { view = v } }
	shown := func() bool {
		_, ok, err := view.Get(w.graph.Stores[1], nil, []byte("k"))
		return ok && err == nil
	}
	w.crashAt = func(string) bool {
		if view != nil && shown() && w.offsets["numbers"] == 0 {
			w.fail("a row is shown before its commit")
		}
		if view != nil && shown() != (view.Applied("numbers", w.offsets["numbers"]) == 2) {
			w.fail("at commit %d the view says something else than it shows", w.offsets["numbers"])
		}
		return false
	}
	w.put("numbers", "k", 10, 1, 5)
	w.start()
	if w.advance(time.Second); !shown() {
		t.Fatal("the row is never shown")
	}
}

// ticker writes a result each second, and keeps nothing.
type ticker struct{}

func (ticker) Init(ctx *topology.ProcessorContext[string, int64]) error {
	ctx.Schedule(time.Second, topology.WallClockTime, func(time.Time) error {
		ctx.Forward(topology.Record[string, int64]{Key: "tick", Value: 1})
		return nil
	})
	return nil
}

func (ticker) Process(*topology.ProcessorContext[string, int64], topology.Record[string, int64]) error {
	return nil
}

func (ticker) Close() error { return nil }

// Goal: an output that moves no position and changes no row is committed too. Method: a punctuation without input.
func TestOutputsAloneAreCommitted(t *testing.T) {
	w := newExactWorld(t, nil, func(b *topology.Builder) {
		topology.Process(topology.From(b, numbers), func() topology.Processor[string, int64, string, int64] { return ticker{} }).To(results)
	})
	w.start()
	w.advance(2500 * time.Millisecond)
	if n := w.log("results").records(); n != 2 || len(w.transactions.open) > 0 {
		t.Fatalf("%d results, %d batches are not committed", n, len(w.transactions.open))
	}
}

var heldBack = topology.KV("held", serde.String, serde.Int64, topology.ChangelogOff())

// delayer keeps a number in a store without a changelog, and gives it out at the next second.
type delayer struct {
	rows *topology.KeyValue[string, int64]
}

func (d *delayer) Init(ctx *topology.ProcessorContext[string, int64]) (err error) {
	ctx.Schedule(time.Second, topology.WallClockTime, func(time.Time) error {
		v, ok, err := d.rows.Get("k")
		if err != nil || !ok {
			return err
		}
		ctx.Forward(topology.Record[string, int64]{Key: "k", Value: v})
		return d.rows.Delete("k")
	})
	d.rows, err = topology.Open(ctx, heldBack)
	return err
}

func (d *delayer) Process(_ *topology.ProcessorContext[string, int64], r topology.Record[string, int64]) error {
	return d.rows.Put(r.Key, r.Value)
}

func (*delayer) Close() error { return nil }

// Goal: staged rows share the fate of their transaction, also where that moves no position. Method: a punctuation turns a row into
// an output; a crash before its commit, and one after it.
func TestStagedRowsOfAPunctuation(t *testing.T) {
	for _, at := range []string{"committing", "task.Committed"} {
		w := newExactWorld(t, nil, func(b *topology.Builder) {
			create := func() topology.Processor[string, int64, string, int64] { return &delayer{} }
			topology.Process(topology.From(b, numbers), create, topology.Using(heldBack)).To(results)
		})
		w.put("numbers", "k", 10, 5)
		w.start()
		w.advance(500 * time.Millisecond)
		w.crashAt = func(event string) bool { return event == at }
		if w.advance(5 * time.Second); !w.crashed || w.log("results").records() != 1 {
			t.Errorf("crashed at %s: %t; %d results", at, w.crashed, w.log("results").records())
		}
	}
}

// Goal: the dead letter of a refused output belongs to the transaction of its record, also where later ones wait already. Method:
// random worlds that refuse the results of odd numbers; at each commit every record before the position is a result or a dead letter.
func TestDeadLettersStayInTheirTransaction(t *testing.T) {
	letters := func(b *topology.Builder) {
		topology.From(b, numbers).To(results, topology.OnError(func(context.Context, *topology.RecordError) topology.Decision {
			return topology.DeadLetter
		}))
	}
	for seed := range uint64(100) {
		w := newExactWorld(t, rand.New(rand.NewPCG(seed, 4)), letters)
		w.refuse = func(s task.Send) error {
			for r, err := range s.Batch().Records(0) {
				if err != nil {
					return err
				}
				if v, _ := serde.Int64.Decode(r.Value, serde.Info{}); s.Topic == results.Name && v%2 == 1 {
					return fault.New(fault.InvalidRecord, "odd")
				}
			}
			return nil
		}
		for i := range int64(20) {
			w.put("numbers", "k", i, i, w.rng.Int64N(10))
		}
		w.start()
		for n := 0; w.offsets["numbers"] < 40; n++ {
			before := w.offsets["numbers"]
			w.turn(n < 2000)
			at, out := w.offsets["numbers"], w.log("results").records()+w.log(w.graph.DeadLetter).records()
			if err := errors.Join(w.fault, w.failed); err != nil || at != before && int64(at) != out || n > 100_000 {
				t.Fatalf("seed %d, turn %d: %d records have %d outputs: %v", seed, n, at, out, err)
			}
		}
	}
}

// Goal: a transaction that was aborted behind a task's back costs one task attempt, and an id that is rejected ends the task with
// the reason. Method: abort before the commit; refuse TakeOver.
func TestAbortedTransactionCostsOneLife(t *testing.T) {
	w := newExactWorld(t, nil, keeping)
	w.crashAt = func(event string) bool {
		if event == "committing" && w.crashes == 0 {
			w.transactions.abort(0)
		}
		return false
	}
	w.put("numbers", "k", 10, 1, 5, 3)
	w.start()
	w.advance(time.Second)
	if got := []int64{int64(w.crashes), w.value(counts, "k"), w.log("results").records()}; !slices.Equal(got, []int64{1, 3, 3}) {
		t.Fatalf("lives lost, count and results are %v (%v)", got, w.failed)
	}
	w.crash()
	w.step(task.TakenOver{Err: fault.New(fault.InvalidTransactionTimeout, "too long")})
	if !errors.Is(w.failed, fault.InvalidTransactionTimeout) {
		t.Fatalf("the task ended with %v", w.failed)
	}
}

// Goal: a task that is stopped as it begins leaves no request after that could fence its next task attempt. Method: Stop while
// TakeOver is on its way.
func TestStopWaitsForTakeOver(t *testing.T) {
	w := newStateWorld(t, nil, keeping)
	w.start()
	if w.step(task.Stop{}); w.stopped {
		t.Fatal("it has stopped before the answer")
	}
	if w.settle(); !w.stopped || w.failed != nil {
		t.Fatalf("stopped %t, %v", w.stopped, w.failed)
	}
}
