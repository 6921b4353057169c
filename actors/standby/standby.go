package standby

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/topology/task"
)

// KindName is the name of the kind. Its identities are named as task.ID prints them.
const KindName = "standby"

// Halt ends a standby, which hands its rows over. It has no reply: the end is reported by the system's OnStopped.
type Halt struct{}

// Ports is what one life of a standby works with. Its functions must not block.
type Ports struct {
	Config task.Config // with LeaveRows
	Ports  task.Ports
	// CaughtUp is called when the rows have all of the changelogs for the first time.
	CaughtUp func()
	// Leaves gets what task.Standby.HandOver returns, before the end is reported.
	Leaves func(*task.Warm)
}

// Kind makes the kind. open is asked once a life; it must not block. submit runs a job that may wait for the disk. Whoever
// hosts a standby begins its next life. One that the system stops leaves its rows to be closed with all others.
func Kind(open func(actors.Identity) Ports, submit func(job func()) error) actors.Kind {
	return actors.Kind{Name: KindName, New: func(id actors.Identity) actors.Actor { return &shell{p: open(id), submit: submit} }}
}

// shell is one life of a standby.
type shell struct {
	p        Ports
	submit   func(job func()) error
	core     *task.Standby
	queue    []task.Input
	alarm    actors.Alarm
	busy     bool // a job works on the core
	halted   bool
	caughtUp bool
}

// The ends of jobs.
type (
	stepped struct {
		effects  task.Effects
		caughtUp bool
	}
	closed struct{ err error }
)

// Receive implements actors.Actor.
func (s *shell) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
		var err error
		if s.core, err = task.NewStandby(s.p.Config); err != nil {
			c.Stop(err)
			return
		}
		s.queue = append(s.queue, task.Open{})
	case task.Tick:
		s.alarm.Rang()
		s.queue = append(s.queue, m)
	case task.Input:
		s.queue = append(s.queue, m)
	case Halt:
		s.halted = true
	case stepped:
		s.carry(c, m)
	case closed:
		c.Stop(m.err)
	case actors.Stopping:
		s.release()
		return
	default:
		c.Unknown(m)
	}
	s.run(c)
}

// run begins the next job, unless one is under way.
func (s *shell) run(c actors.Context) {
	if s.busy || len(s.queue) == 0 && !s.halted {
		return
	}
	if s.busy = true; s.halted {
		s.p.Leaves(s.core.HandOver())
		c.Stop(nil)
		return
	}
	core, now, post, in := s.core, c.Now(), c.Post(), s.queue[0]
	s.queue = slices.Delete(s.queue, 0, 1)
	if err := s.submit(func() { post(step(core, now, in)) }); err != nil {
		c.Go(func() any { return shut(core, err) })
	}
}

func step(core *task.Standby, now time.Time, in task.Input) (end any) {
	defer func() {
		if r := recover(); r != nil { // else the task would wait for these rows for ever
			end = shut(core, fmt.Errorf("standby panicked: %v", r))
		}
	}()
	e, err := core.Step(now, in)
	if err != nil {
		return shut(core, err)
	}
	return stepped{e, core.CaughtUp()}
}

func shut(core *task.Standby, why error) closed { return closed{errors.Join(why, core.Close())} }

func (s *shell) carry(c actors.Context, m stepped) {
	if s.busy = false; s.halted {
		return
	}
	post := c.Post()
	task.Carry(s.p.Ports, s.p.Config.ID, m.effects, func(in task.Input) { post(in) })
	s.alarm.Set(c, m.effects.Wake, task.Tick{})
	if m.caughtUp && !s.caughtUp {
		s.caughtUp = true
		s.p.CaughtUp()
	}
}

func (s *shell) release() {
	for _, in := range s.queue {
		if f, ok := in.(task.Fetched); ok && f.Release != nil {
			f.Release()
		}
	}
}
