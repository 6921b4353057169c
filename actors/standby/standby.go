package standby

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/topology/task"
)

// KindName is the name of the kind. Its identities are named as task.ID prints them.
const KindName = "standby"

// Halt stops a standby, which hands its state stores over. It has no reply: the system's OnStopped reports the stop.
type Halt struct{}

// Ports holds the dependencies of one incarnation of a standby. Its functions must not block.
type Ports struct {
	Config task.Config // with LeaveRows
	Ports  task.Ports
	// CaughtUp is called when the standby first reaches the end of all its changelogs.
	CaughtUp func()
	// Leaves receives the result of task.Standby.HandOver, before the stop is reported.
	Leaves func(*task.Warm)
}

// Kind returns the actor kind. open is called once per incarnation and must not block. submit runs a job that may block on the
// disk. The standby's host restarts it; the kind does not.
func Kind(open func(actors.Identity) Ports, submit func(job func()) error) actors.Kind {
	return actors.Kind{Name: KindName, New: func(id actors.Identity) actors.Actor {
		s := &shell{p: open(id)}
		s.stepper = actors.NewStepper(actors.Steps[task.Input, task.Effects]{
			Receive: s.receive, Apply: s.apply, Discard: task.Discard, Step: s.step, Close: s.closeCore, Submit: submit,
			OnPanic:   func(reason any, _ []byte) error { return fmt.Errorf("standby panicked: %v", reason) },
			MaxInputs: 1, // the next fetch of one changelog overlaps the step of another
		})
		return s.stepper
	}}
}

// shell is one incarnation of a standby.
type shell struct {
	p        Ports
	stepper  *actors.Stepper[task.Input, task.Effects]
	core     *task.Standby // nil before Started and after the handover
	alarm    actors.Alarm
	halted   bool
	caughtUp bool
}

func (s *shell) receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
		s.start(c)
	case task.Tick:
		s.alarm.Rang()
		s.stepper.Push(m)
	case task.Input:
		s.stepper.Push(m)
	case Halt:
		s.halt(c)
	default:
		c.Unknown(m)
	}
}

func (s *shell) start(c actors.Context) {
	var err error
	if s.core, err = task.NewStandby(s.p.Config); err != nil {
		c.Stop(err)
		return
	}
	s.stepper.Push(task.Open{})
}

// halt hands the state stores over and stops. While a job is running, it leaves that to apply.
func (s *shell) halt(c actors.Context) {
	s.halted = true
	if s.stepper.Busy() {
		return
	}
	s.p.Leaves(s.core.HandOver())
	s.core = nil
	c.Stop(nil)
}

func (s *shell) step(now time.Time, inputs []task.Input, e *task.Effects) (err error) {
	*e, err = s.core.Step(now, inputs[0])
	return err
}

func (s *shell) apply(c actors.Context, e task.Effects, err error) {
	if err != nil {
		c.Stop(err)
		return
	}
	if s.halted {
		s.halt(c)
		return
	}
	post := c.Post()
	task.Carry(s.p.Ports, s.p.Config.ID, e, func(in task.Input) { post(in) })
	s.alarm.Set(c, e.Wake, task.Tick{})
	if !s.caughtUp && s.core.CaughtUp() {
		s.caughtUp = true
		s.p.CaughtUp()
	}
}

func (s *shell) closeCore() error {
	if s.core == nil {
		return nil
	}
	return s.core.Close()
}
