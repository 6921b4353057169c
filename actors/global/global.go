package global

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/topology/task"
)

// KindName is the name of the kind.
const KindName = "global"

// The messages of the actor.
type (
	// Keep is the first message. The response comes when the actor ends: the error that ended it, or the error of closing the
	// state store.
	Keep struct {
		Config     task.GlobalConfig
		Ports      task.Ports
		Partitions func() int // the topic's partition count, 0 if it does not exist; must not block
	}
	// Changed signals that the topic may have been created, deleted or expanded.
	Changed struct{}
	// Halt stops the actor.
	Halt struct{}
)

// Kind returns the actor kind. Steps run on the system's pool, so they take no worker from the tasks that wait for the table.
func Kind() actors.Kind {
	return actors.Kind{Name: KindName, New: func(actors.Identity) actors.Actor {
		s := &shell{}
		s.stepper = actors.NewStepper(actors.Steps[task.Input, task.GlobalEffects]{
			Receive: s.receive, Apply: s.apply, Discard: task.Discard, Step: s.step, Close: s.closeCore,
			OnPanic: func(reason any, _ []byte) error {
				return fmt.Errorf("the actor of a global table panicked: %v", reason)
			},
			MaxInputs: 1, // the next fetch of one partition overlaps the step of another
		})
		return s.stepper
	}}
}

// shell is one incarnation of the actor.
type shell struct {
	k          Keep
	asker      actors.Asker
	stepper    *actors.Stepper[task.Input, task.GlobalEffects] // the core bounds its requests, and so the queue
	core       *task.Global
	alarm      actors.Alarm
	partitions int
	halted     bool
}

func (s *shell) receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
	case Keep:
		s.k, s.asker, s.core = m, c.Asker(), task.NewGlobal(m.Config)
		s.look()
	case Changed:
		s.look()
	case task.Tick:
		s.alarm.Rang()
		s.stepper.Push(m)
	case task.Input:
		s.stepper.Push(m)
	case Halt:
		s.halted = true
		s.stepper.Close()
	default:
		c.Unknown(m)
	}
}

// look passes a changed partition count to the core.
func (s *shell) look() {
	if s.core == nil { // Keep has not arrived yet
		return
	}
	if is := s.k.Partitions(); is != s.partitions {
		s.partitions = is
		s.stepper.Push(task.Described{Partitions: is})
	}
}

func (s *shell) step(now time.Time, inputs []task.Input, e *task.GlobalEffects) (err error) {
	*e, err = s.core.Step(now, inputs[0])
	return err
}

func (s *shell) apply(c actors.Context, e task.GlobalEffects, err error) {
	switch {
	case s.stepper.Closed():
		c.ReplyTo(s.asker, err)
		c.Stop(nil)
	case !s.halted:
		post := c.Post()
		e.Carry(s.k.Ports, s.k.Config.App, func(in task.Input) { post(in) })
		s.alarm.Set(c, e.Wake, task.Tick{})
	}
}

func (s *shell) closeCore() error {
	if s.core == nil {
		return nil
	}
	return s.core.Close()
}
