package task

import (
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/topology/task"
)

// A stop or a pause waits for the current record, and one record of a SQL query can take hours. So a job of an interruptible topology
// gets some time to end by itself, and is then interrupted. As after a crash, the attempt ends without a commit, and the next one
// starts at the committed offsets.

// These count from the request or from the job's start on its worker, whichever is later.
const (
	// pauseGrace is far more than an ordinary record takes.
	pauseGrace = LongStep
	// haltGrace also covers the final flush. It is most of the 15 seconds that the host gives a graceful stop.
	haltGrace = 12 * time.Second
)

// ErrAbandoned ends an attempt that was inside a long record when it had to stop or pause. It is no failure of the task or the record.
var ErrAbandoned = errors.New("a long record was interrupted to stop or pause the task, and is processed again later")

// abandonment is the state for interrupting jobs.
type abandonment struct {
	halting, pausing bool

	job     context.Context // of the running job; nil if there is none, or it cannot be interrupted
	cancel  context.CancelCauseFunc
	started bool // the job has a worker

	grace  time.Duration // of the timer; 0 if none is set
	forget func()        // stops the timer
}

// jobStarted says that a job has got its worker.
type jobStarted struct{ job context.Context }

// overdue says that a job has had its time. It carries that job's cancel, because the next job may have begun.
type overdue struct{ cancel context.CancelCauseFunc }

func (a *abandonment) beginJob(config *task.Config) {
	if config.Graph != nil && config.Graph.Interruptible != nil {
		a.job, a.cancel = context.WithCancelCause(config.Context)
	}
}

func (a *abandonment) startJob(c actors.Context, m jobStarted) {
	if m.job == a.job {
		a.started = true
		a.setTimer(c)
	}
}

func (a *abandonment) endJob(c actors.Context) {
	if a.job != nil {
		a.cancel(nil)
		a.job, a.started = nil, false
		a.setTimer(c)
	}
}

// setTimer keeps the timer running while a stop or a pause waits for a job.
func (a *abandonment) setTimer(c actors.Context) {
	var grace time.Duration
	switch {
	case a.started && a.halting:
		grace = haltGrace
	case a.started && a.pausing:
		grace = pauseGrace
	}
	if grace == a.grace {
		return
	}
	if a.grace > 0 {
		a.forget()
	}
	if a.grace = grace; grace > 0 {
		a.forget = c.After(grace, overdue{a.cancel})
	}
}

func (s *shell) halt(c actors.Context) {
	s.interrupt(task.Stop{})
	s.abandon.halting = true
	s.abandon.setTimer(c)
}

func (s *shell) pause(c actors.Context, p task.Pause) {
	s.interrupt(p)
	s.abandon.pausing = p.Paused
	s.abandon.setTimer(c)
}

// stepInterruptibly runs on a worker.
func (s *shell) stepInterruptibly(now time.Time, inputs []task.Input, effects *[]task.Effects) error {
	if s.abandon.job == nil {
		return s.step(now, inputs, effects)
	}
	s.post(jobStarted{s.abandon.job})
	return s.p.Config.Graph.Interruptible(s.abandon.job, func() error { return s.step(now, inputs, effects) })
}
