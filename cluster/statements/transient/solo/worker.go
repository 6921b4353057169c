package solo

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

const (
	stepRecords = 1024    // roughly how many a task processes between calls of Owner.Look
	dirtyBytes  = 2 << 20 // the size at which a task's changed rows are flushed to its store
	aheadBytes  = 1 << 20 // how far a partition may be read ahead of the slowest, which costs memory
)

// worker drives one task, and is also its Observer.
type worker struct {
	task.Observer
	run   *run
	id    task.ID
	core  *task.Core
	feeds []*feed
	lanes []*lane

	writes bool // it has readers

	pending    []task.Input
	wake       time.Time
	survey     *task.Survey // the pending request; nil: none
	surveyBy   time.Time
	storeBytes int64
}

// input is the state of one input partition of a task.
type input struct {
	task.Position
	asked bool // the task waits for records from the offset from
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

// drive steps the task with an input, and continues until the task needs records or time. All its output is in the lanes then.
func (w *worker) drive(in task.Input) error {
	r := w.run
	w.pending = append(w.pending[:0], in)
	for i := 0; i < len(w.pending); i++ {
		r.cut = false
		e, err := w.core.Step(time.Now(), w.pending[i])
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
	return nil
}

// interrupted ends a Step periodically, so that the owner can stop the run in the middle of a batch.
func (r *run) interrupted() bool {
	r.records++
	r.cut = r.cut || r.records%stepRecords == 0 || r.ctx.Err() != nil
	return r.cut
}

// carry completes all effects except fetches at once. Nothing here outlives the task, so transactions need no isolation.
func (w *worker) carry(e task.Effects) {
	respond := func(in task.Input) { w.pending = append(w.pending, in) }
	if e.TakeOver != nil {
		respond(task.TakenOver{})
	}
	for _, f := range e.Fence {
		respond(task.Fenced{Topic: f.Topic})
	}
	for _, d := range e.Describe {
		respond(task.Described{Topic: d.Topic, Partitions: len(w.run.lanes[d.Topic])})
	}
	for _, s := range e.Send {
		if lanes := w.run.lanes[s.Topic]; lanes != nil { // otherwise it is a changelog, which is never read
			w.run.write(&lanes[s.Partition], s.Batch())
		}
		respond(task.Sent{Seq: s.Seq, Base: task.NoBase})
	}
	if e.Survey != nil {
		w.survey, w.surveyBy = e.Survey, time.Now().Add(e.Survey.Wait)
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
		respond(located)
	}
	if e.Commit != nil {
		respond(task.Committed{})
	}
}

// commit stores the offsets that surveys read.
func (in *input) commit(c *task.Commit) {
	for _, o := range c.Offsets {
		if o.Topic == in.Topic {
			in.Committed, in.Note = o.Next, o.Note
		}
	}
}

// Stepped implements task.Observer.
func (w *worker) Stepped(id task.ID, taken, written int) {
	w.run.progressed = w.run.progressed || taken > 0
	w.Observer.Stepped(id, taken, written)
}
