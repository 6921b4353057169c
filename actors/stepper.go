package actors

import (
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"
)

// Steps is what a kind supplies to a Stepper. I is the input of the kind's core, and R the result of one job.
type Steps[I, R any] struct {
	// These run in the mailbox and must not block. They may call the methods of the Stepper.
	Receive   func(c Context, m any)               // every message except Stopping
	BeforeJob func(c Context)                      // optional: Step is about to be submitted
	Apply     func(c Context, result R, err error) // a job has ended; after an error, the core is already closed
	OnEnd     func()                               // optional: the incarnation ends, also by a crash; called once
	Discard   func(I)                              // optional: frees an input that Step will never get

	// These run on a worker, never concurrently, and may block. Step must not keep the slice of inputs. What it has written to
	// result reaches Apply even after an error or a panic.
	Step    func(now time.Time, inputs []I, result *R) error
	OnPanic func(reason any, stack []byte) error // makes the error for a panic in Step, before Close
	Close   func() error                         // called exactly once, after the last Step

	// Submit queues a job on the kind's own workers, or returns an error. nil means the system's pool.
	Submit func(job func()) error
	// MaxInputs limits the inputs of one job. 0 means all that are queued.
	MaxInputs int
}

// Stepper is the actor for a core whose steps may block on the disk or in user code. It queues the core's inputs and runs one job
// at a time on a worker, so the mailbox stays responsive. A job allocates nothing. Call the methods only from the mailbox.
//
// Invariant: the core is closed exactly once, after its last step, however the incarnation ends.
type Stepper[I, R any] struct {
	steps  Steps[I, R]
	life   *life
	post   func(any)
	job    func() // s.work, bound once
	queue  []I
	urgent int // the number of inputs at the front of queue that came from PushUrgent

	busy, halted, ended bool
	closeRequested      bool

	// While busy, these fields and the core belong to the job.
	owner   atomic.Uint32
	now     time.Time
	inputs  []I
	result  R
	err     error
	closing bool // the job closes the core instead of stepping it
	closed  bool
}

// The values of Stepper.owner. They decide which side closes the core when the incarnation ends during a job.
const (
	ownedByActor uint32 = iota
	ownedByJob
	abandonedToJob
)

// jobEnded hands the core and the job's result back to the mailbox.
type jobEnded struct{}

// NewStepper returns the actor of one incarnation, for Kind.New.
func NewStepper[I, R any](steps Steps[I, R]) *Stepper[I, R] { return &Stepper[I, R]{steps: steps} }

// Push queues an input. If no job is running, one starts when the current message has been handled.
func (s *Stepper[I, R]) Push(in I) { s.queue = append(s.queue, in) }

// PushUrgent queues an input ahead of all that came from Push.
func (s *Stepper[I, R]) PushUrgent(in I) {
	s.queue = slices.Insert(s.queue, s.urgent, in)
	s.urgent++
}

// Halt prevents further steps. A job that is running still reaches Apply.
func (s *Stepper[I, R]) Halt() { s.halted = true }

// Close is Halt followed by a last job that closes the core. Apply receives the error of Steps.Close.
func (s *Stepper[I, R]) Close() { s.halted, s.closeRequested = true, true }

// Busy reports whether a job has the core. Otherwise the mailbox may use the core.
func (s *Stepper[I, R]) Busy() bool { return s.busy }

// Idle reports whether no job is running and no input is queued.
func (s *Stepper[I, R]) Idle() bool { return !s.busy && len(s.queue) == 0 }

// Closed reports whether a job has closed the core, after an error or after Close.
func (s *Stepper[I, R]) Closed() bool { return !s.busy && s.closed }

// Receive implements Actor.
func (s *Stepper[I, R]) Receive(c Context, m any) {
	if s.life == nil {
		s.life, s.post, s.job = c.(*life), c.Post(), s.work
	}
	crashed := true
	defer func() {
		if crashed { // no Stopping follows a crash, and the next incarnation needs the core's files
			s.end()
		}
	}()
	switch m.(type) {
	case jobEnded:
		var none R
		result := s.result
		s.busy, s.result = false, none
		s.steps.Apply(c, result, s.err)
	case Stopping:
		s.end()
	default:
		s.steps.Receive(c, m)
	}
	if !s.ended && !s.life.stops && s.life.failure == nil {
		s.startJob(c)
	}
	crashed = s.life.failure != nil
}

func (s *Stepper[I, R]) startJob(c Context) {
	if s.busy || s.closed || !s.closeRequested && (s.halted || len(s.queue) == 0) {
		return
	}
	s.closing = s.closeRequested
	if !s.closing {
		n := len(s.queue)
		if s.steps.MaxInputs > 0 {
			n = min(n, s.steps.MaxInputs)
		}
		s.now, s.inputs = c.Now(), append(s.inputs, s.queue[:n]...)
		s.queue, s.urgent = slices.Delete(s.queue, 0, n), max(0, s.urgent-n)
		if s.steps.BeforeJob != nil {
			s.steps.BeforeJob(c)
		}
	}
	s.submit()
}

// submit hands the core to a job. If the workers reject the job, its steps are lost, so the core is closed with that error.
func (s *Stepper[I, R]) submit() {
	s.busy = true
	s.owner.Store(ownedByJob)
	if s.ended {
		s.owner.Store(abandonedToJob)
	}
	system := s.life.act.workers()
	var err error
	if s.steps.Submit != nil {
		err = s.steps.Submit(s.job)
	} else {
		err = system.Submit(s.job)
	}
	if err == nil {
		return
	}
	s.discard(s.inputs)
	s.closing, s.err = true, err
	if system.Submit(s.job) != nil {
		s.work() // no worker is left: blocking the mailbox is better than leaving the core open
	}
}

// work is the job. It runs on a worker.
func (s *Stepper[I, R]) work() {
	if !s.closing {
		s.step()
	}
	s.inputs = slices.Delete(s.inputs, 0, len(s.inputs))
	if s.closing || s.err != nil {
		s.closeCore()
	}
	if s.owner.CompareAndSwap(ownedByJob, ownedByActor) {
		s.post(jobEnded{})
		return
	}
	s.closeCore()
	if !s.closing { // the result of the step is dropped
		s.life.act.sys.o.Observer.dropped(s.life.id.Kind, DropStale, 1)
	}
}

func (s *Stepper[I, R]) step() {
	defer func() {
		if r := recover(); r != nil {
			s.err = s.steps.OnPanic(r, debug.Stack())
		}
	}()
	s.err = s.steps.Step(s.now, s.inputs, &s.result)
}

func (s *Stepper[I, R]) closeCore() {
	if s.closed {
		return
	}
	s.closed = true
	var err error
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("close: %w", reasonOf(r))
		}
		if err != nil {
			s.err = errors.Join(s.err, err)
		}
	}()
	err = s.steps.Close()
}

// end releases the core when the incarnation ends. It never waits: a running job closes the core itself, otherwise a new job does.
func (s *Stepper[I, R]) end() {
	if s.ended {
		return
	}
	s.ended = true
	defer func() {
		if !s.owner.CompareAndSwap(ownedByJob, abandonedToJob) && !s.closed {
			s.closing = true
			s.submit()
		}
	}()
	s.discard(s.queue)
	s.queue = nil
	if s.steps.OnEnd != nil {
		s.steps.OnEnd()
	}
}

func (s *Stepper[I, R]) discard(inputs []I) {
	if s.steps.Discard == nil {
		return
	}
	for _, in := range inputs {
		s.steps.Discard(in)
	}
}
