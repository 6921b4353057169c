package task

import (
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/topology/task"
)

// A stop or a pause waits for the current record, and one record of a SQL query can take hours. So a job of an interruptible topology
// gets abandonAfter to end by itself, and is then interrupted. As after a crash, the attempt ends without a commit, and the next one
// starts at the committed offsets.

// abandonAfter is far more than an ordinary record takes, so that ordinary stops still commit.
const abandonAfter = LongStep

// ErrAbandoned ends an attempt that was inside a long record when it had to stop or pause. It is no failure of the task or the record.
var ErrAbandoned = errors.New("a long record was interrupted to stop or pause the task, and is processed again later")

// abandonment is the state for interrupting jobs.
type abandonment struct {
	halting, pausing bool

	job    context.Context // of the running job; nil if there is none, or it cannot be interrupted
	cancel context.CancelCauseFunc
	forget func() // stops the timer; nil if none is set
}

// overdue says that a job has had its time. It carries that job's cancel, because the next job may have begun.
type overdue struct{ cancel context.CancelCauseFunc }

func (a *abandonment) beginJob(c actors.Context, config *task.Config) {
	if config.Graph != nil && config.Graph.Interruptible != nil {
		a.job, a.cancel = context.WithCancelCause(config.Context)
		a.setTimer(c)
	}
}

func (a *abandonment) endJob(c actors.Context) {
	if a.job != nil {
		a.cancel(nil)
		a.job = nil
		a.setTimer(c)
	}
}

// setTimer keeps the timer running while a stop or a pause waits for a job.
func (a *abandonment) setTimer(c actors.Context) {
	switch waits := a.job != nil && (a.halting || a.pausing); {
	case waits && a.forget == nil:
		a.forget = c.After(abandonAfter, overdue{a.cancel})
	case !waits && a.forget != nil:
		a.forget()
		a.forget = nil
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
	return s.p.Config.Graph.Interruptible(s.abandon.job, func() error { return s.step(now, inputs, effects) })
}
