package task

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// KindName is the name of the kind. Its identities are named as task.ID prints them.
const KindName = "task"

// Halt wants a graceful stop: outputs acknowledged, offsets committed, processors closed. It has no reply.
// The end is reported by the system's OnStopped.
type Halt struct{}

// Ports is what one life of a task works with.
type Ports struct {
	Config task.Config
	Ports  task.Ports

	// Abandoned hears, on any goroutine, how many calls have not returned a second after the end of the life. May be nil.
	Abandoned func(calls int)

	// Ahead is how far this node's clock is ahead of the median clock when it reads now. May be nil.
	Ahead func(now time.Time) time.Duration

	// Stopwatch runs while Steps do. May be nil.
	Stopwatch Stopwatch
}

// Stopwatch measures the time that a life works. It is called by one goroutine at a time.
type Stopwatch interface {
	Queue() // the task waits for a worker
	Start()
	Stop()
}

// Crash is how a life ended that another one may follow: user code panicked, or the rows on disk were lost. Who
// hosts the task decides whether and when; the next life needs an epoch of its own, because what this one has
// sent may still arrive.
type Crash struct {
	Task  task.ID
	Err   error
	Stack []byte // of a panic

	// The record that was being processed; Topic is empty where there was none.
	Topic     string
	Partition record.Partition
	Offset    record.Offset
}

// Error says what happened and at which record.
func (c *Crash) Error() string {
	if c.Topic == "" {
		return fmt.Sprintf("task %s crashed: %v", c.Task, c.Err)
	}
	return fmt.Sprintf("task %s crashed at %s/%d@%d: %v", c.Task, c.Topic, c.Partition, c.Offset, c.Err)
}

// Unwrap returns what happened.
func (c *Crash) Unwrap() error { return c.Err }

// LongStep is the time after which a step should no longer count as one of the tasks' workers. A task yields between records long before,
// so such a step is inside one record, which may never end.
const LongStep = 2 * time.Second

// Kind makes the kind. open is asked once a life; it must not block. submit runs a job on one of the workers
// that tasks have for themselves, so that slow user code holds up nobody else; it returns at once, with an error
// where the job will never run. A life that ends is reported to the system's OnStopped, by *Crash if another one
// may follow; the kind itself starts none.
func Kind(open func(actors.Identity) Ports, submit func(job func()) error) actors.Kind {
	return actors.Kind{
		Name: KindName,
		New:  func(id actors.Identity) actors.Actor { return newShell(open(id), submit).stepper },
	}
}

// shell is one life of a task.
type shell struct {
	p       Ports
	submit  func(job func()) error
	stepper *actors.Stepper[task.Input, []task.Effects]
	core    *task.Core  // made by the first job
	hurry   atomic.Bool // something waits for the job that runs: it is to end behind its record
	sent    atomic.Bool // the answer to a Send waits for the job that runs
	slice   func()      // forgets the end of the slice of the job that runs
	contest atomic.Bool // set by whichever comes first: the start of the job, or the end of its slice
	over    bool
	revoke  context.CancelFunc // tells user code to give up
	alarm   actors.Alarm
	post    func(any)
	calls   calls
	abandon abandonment
}

func newShell(p Ports, submit func(job func()) error) *shell {
	s := &shell{p: p, submit: submit}
	s.stepper = actors.NewStepper(actors.Steps[task.Input, []task.Effects]{
		Receive: s.receive, BeforeJob: s.beforeJob, Apply: s.apply, OnEnd: s.stop, Discard: task.Discard,
		Step: s.stepInterruptibly, OnPanic: s.panicked, Close: s.closeCore,
		Submit: func(job func()) error {
			if err := submit(job); err != nil { // the member closes, or far too many tasks wait
				return fmt.Errorf("run task %s: %w", p.Config.ID, err)
			}
			return nil
		},
	})
	return s
}

// arrived carries an answer of a port.
type arrived struct{ in task.Input }

// sliceOver says that a job has worked for long enough.
type sliceOver struct{}

// slice is how long a job works on fetched records before what it wrote leaves, and another task may have its worker.
// A batch of fast records takes a small part of it; slow user code would keep its outputs and positions back, and a
// worker that others wait for, until all that was fetched is done.
const slice = 100 * time.Millisecond

// lateSlice is for a job whose slice has passed while it waited for a worker. Without it, the tasks that have the workers would starve
// all others. It is short, so that a round through hundreds of busy tasks takes seconds at most.
const lateSlice = 10 * time.Millisecond

// startedLate says that such a job has started.
type startedLate struct{}

func (s *shell) receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
		s.start(c)
	case arrived:
		s.take(m.in)
	case task.Tick:
		s.alarm.Rang()
		s.take(m)
	case callsEnded:
		s.takeCalls()
	case *Crash:
		s.end(c, m)
	case callsOver:
		c.Stop(m.err)
	case task.Finish:
		s.take(m)
	case task.Pause:
		s.pause(c, m)
	case task.Skip:
		s.interrupt(m)
	case Halt:
		s.halt(c)
	case jobStarted:
		s.abandon.startJob(c, m)
	case overdue:
		m.cancel(ErrAbandoned)
	case sliceOver:
		if started := s.contest.Swap(true); started {
			s.hurry.Store(true)
		}
	case startedLate:
		s.slice()
		s.slice = c.After(lateSlice, sliceOver{})
	default:
		c.Unknown(m)
	}
}

func (s *shell) start(c actors.Context) {
	s.post = c.Post()
	base := s.p.Config.Context
	if base == nil {
		base = context.Background()
	}
	s.p.Config.Context, s.revoke = context.WithCancel(base)
	s.p.Config.Interrupted, s.p.Config.Answered = s.hurry.Load, s.sent.Load
	s.take(task.Open{})
}

// take queues an input.
func (s *shell) take(in task.Input) {
	s.stepper.Push(in)
	if _, ok := in.(task.Sent); ok {
		s.sent.Store(true)
	}
}

// interrupt is take for what does not wait until everything that was fetched is processed: a batch of slow records
// may take hours. It waits for the record that user code is at.
func (s *shell) interrupt(in task.Input) {
	s.stepper.PushUrgent(in)
	s.hurry.Store(true)
}

// takeCalls queues the results of all completed calls as one input. While a job runs they accumulate, until apply takes them.
func (s *shell) takeCalls() {
	if !s.stepper.Busy() && s.calls.ended.Load() != nil {
		s.stepper.Push(s.calls.take())
	}
}

func (s *shell) beforeJob(c actors.Context) {
	if w := s.p.Stopwatch; w != nil {
		w.Queue()
	}
	s.hurry.Store(false)
	s.sent.Store(false)
	s.contest.Store(false)
	s.slice = c.After(slice, sliceOver{})
	s.abandon.beginJob(&s.p.Config)
}

// step feeds the core with inputs until one fails. The first job of a life makes the core: that calls user code too.
func (s *shell) step(now time.Time, inputs []task.Input, effects *[]task.Effects) (err error) {
	if w := s.p.Stopwatch; w != nil {
		w.Start()
		defer w.Stop()
	}
	if late := s.contest.Swap(true); late {
		s.post(startedLate{})
	}
	defer func() {
		for _, in := range inputs {
			task.Discard(in)
		}
	}()
	if s.core == nil {
		if s.core, err = task.New(s.p.Config); err != nil {
			return err
		}
	}
	if s.p.Ahead != nil {
		s.core.SetClock(s.p.Ahead(now))
	}
	for len(inputs) > 0 {
		in := inputs[0]
		inputs = inputs[1:]
		e, err := s.core.Step(now, in)
		if again := (*task.RestartError)(nil); errors.As(err, &again) {
			return &Crash{Task: s.p.Config.ID, Err: err}
		}
		if err != nil {
			return err
		}
		*effects = append(*effects, e)
	}
	return nil
}

// panicked makes a Crash of a panic of user code: it ends this life like an error, but another may follow.
func (s *shell) panicked(reason any, stack []byte) error {
	c := &Crash{Task: s.p.Config.ID, Err: fmt.Errorf("user code panicked: %v", reason), Stack: stack}
	if s.core != nil {
		c.Topic, c.Partition, c.Offset, _ = s.core.Record()
	}
	return c
}

// apply carries out what a job decided.
func (s *shell) apply(c actors.Context, effects []task.Effects, err error) {
	s.slice()
	s.abandon.endJob(c)
	if s.over { // a call has panicked meanwhile
		return
	}
	stopped := false
	for _, e := range effects {
		task.Carry(s.p.Ports, s.p.Config.ID, e, func(in task.Input) { s.post(arrived{in}) })
		for _, call := range e.Call {
			s.call(call)
		}
		stopped = stopped || e.Stopped
	}
	if err != nil || stopped {
		s.end(c, err)
		return
	}
	if n := len(effects); n > 0 {
		s.alarm.Set(c, effects[n-1].Wake, task.Tick{})
	}
	s.takeCalls()
}

// stop ends the context of user code, so that a job that is still running returns soon.
func (s *shell) stop() {
	if s.revoke != nil {
		s.revoke()
	}
	s.hurry.Store(true)
	if !s.calls.waited && s.calls.crew.Busy() > 0 {
		s.awaitCalls(func() {})
	}
}

// closeCore ends the processors of a core that did not end by itself. A processor that panics even then is
// left alone.
func (s *shell) closeCore() error {
	defer func() { _ = recover() }()
	if s.core != nil {
		_ = s.core.Close() // why the task ended is reported already
	}
	return nil
}
