package solo

import (
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

const (
	noTime      int64 = math.MinInt64 // before all records
	stepRecords       = 1024          // about how many a task takes before the owner gets a look
	dirtyBytes        = 2 << 20       // changed rows of a task at which they go into its tree
)

// worker is a task with its shell. It is the task's Observer, too.
type worker struct {
	task.Observer
	run   *run
	id    task.ID
	core  *task.Core
	feeds []*feed
	lanes []*lane

	pending    []task.Input
	now        time.Time // of its last Step
	wake       time.Time
	retryAt    time.Time // when a record is tried again
	timeMs     int64     // its stream time
	horizonMs  int64     // as it was told
	storeBytes int64
}

// input is a partition that a task reads, as the task is told of it.
type input struct {
	task.Position
	asked bool // the task waits for records, from from on
	from  record.Offset
}

func newInput(topic string) input {
	return input{Position: task.Position{Topic: topic, Committed: task.NotCommitted}}
}

func (w *worker) inputs(yield func(*input) bool) {
	for _, f := range w.feeds {
		if !yield(&f.input) {
			return
		}
	}
	for _, l := range w.lanes {
		if !yield(&l.input) {
			return
		}
	}
}

// drive gives the task an input, and goes on until it needs records or time. All that it has written is in the loops then.
func (w *worker) drive(in task.Input) error {
	r := w.run
	w.pending = append(w.pending[:0], in)
	for i := 0; i < len(w.pending); i++ {
		r.cut, w.now = false, time.Now()
		e, err := w.core.Step(w.now, w.pending[i])
		if err != nil {
			return err
		}
		w.pending[i], w.wake = nil, e.Wake
		w.carry(e)
		if r.cut {
			w.pending = append(w.pending, task.Tick{})
		}
		held := w.core.MemoryBytes()
		r.storeBytes, w.storeBytes = r.storeBytes+held-w.storeBytes, held
		if err := r.look(); err != nil {
			return err
		}
	}
	if t := w.core.Clock().StreamTime; !t.IsZero() {
		w.timeMs = t.UnixMilli()
	}
	return nil
}

// interrupted ends a Step now and then, so that the owner can end the run in the middle of a batch.
func (r *run) interrupted() bool {
	r.records++
	r.cut = r.cut || r.records%stepRecords == 0 || r.ctx.Err() != nil
	return r.cut
}

// carry answers at once all that the task wants but records. Nothing here outlives the task, so a transaction has nothing to hide.
func (w *worker) carry(e task.Effects) {
	answer := func(in task.Input) { w.pending = append(w.pending, in) }
	if e.TakeOver != nil {
		answer(task.TakenOver{})
	}
	for _, f := range e.Fence {
		answer(task.Fenced{Topic: f.Topic})
	}
	for _, d := range e.Describe {
		described := task.Described{Topic: d.Topic}
		if l := w.run.loops[d.Topic]; l != nil {
			described.Partitions = len(l.lanes)
		}
		answer(described)
	}
	for _, s := range e.Send {
		sent := task.Sent{Seq: s.Seq, Base: task.NoBase}
		if l := w.run.loops[s.Topic]; l != nil { // else a changelog, from which nobody will be restored
			sent.Err = l.lanes[s.Partition].add(w, s.Batch())
		}
		answer(sent)
	}
	var located task.Located
	for in := range w.inputs {
		for _, f := range e.Fetch {
			if f.Topic == in.Topic {
				in.asked, in.from = true, f.From
			}
		}
		if e.Locate != nil {
			located.Positions = append(located.Positions, in.Position)
		}
		if e.Commit != nil {
			in.commit(e.Commit)
		}
	}
	if e.Locate != nil {
		answer(located)
	}
	if e.Commit != nil {
		answer(task.Committed{})
	}
}

// commit keeps what a bounded run is surveyed by.
func (in *input) commit(c *task.Commit) {
	for _, o := range c.Offsets {
		if o.Topic == in.Topic {
			in.Committed, in.Note = o.Next, o.Note
		}
	}
}

// hold tells the task how far it may go.
func (w *worker) hold(untilMs int64) error {
	if untilMs == w.horizonMs {
		return nil
	}
	w.horizonMs = untilMs
	return w.drive(task.Horizon{UntilMs: untilMs})
}

// drain gives the task all that its loops can give out, in the order of time over all its inputs.
func (w *worker) drain() error {
	for again := true; again; {
		again = false
		until := task.NoHorizon
		for _, l := range w.lanes {
			until = min(until, l.complete())
		}
		if err := w.hold(until); err != nil {
			return err
		}
		for _, l := range w.lanes {
			if !l.asked || !l.ready() {
				continue
			}
			fetched, err := l.take()
			if err != nil {
				return err
			}
			if err := w.drive(fetched); err != nil {
				return err
			}
			again = true
		}
	}
	return nil
}

// mark is the time before which the task will write nothing more, as far as is known. It holds after drain.
func (w *worker) mark() int64 {
	busy := w.now.Before(w.retryAt)
	for _, f := range w.feeds {
		busy = busy || f.behind()
	}
	if busy {
		return w.timeMs
	}
	return max(w.timeMs, w.horizonMs)
}

// Refused implements task.Observer.
func (w *worker) Refused(e *plan.RecordError, d plan.Decision) {
	if d.Kind() == plan.Retry {
		w.retryAt = w.now.Add(d.Wait())
	}
	w.Observer.Refused(e, d)
}
