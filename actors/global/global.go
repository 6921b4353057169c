package global

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/topology/task"
)

// KindName is the name of the kind.
const KindName = "global"

// What a keeper is asked and told.
type (
	// Keep is its first message. It is answered when the keeper has ended: with the error that ended it, or that of closing
	// the rows.
	Keep struct {
		Config     task.GlobalConfig
		Ports      task.Ports
		Partitions func() int // of the topic, 0 where it is not there; it must not block
	}
	// Changed says that the topic may have come, gone or grown.
	Changed struct{}
	// Halt ends the keeper.
	Halt struct{}
)

// Kind makes the kind. Steps run on the system's pool, and take no worker from the tasks that wait for the table. A keeper that
// the system stops leaves its rows to be closed with all others.
func Kind() actors.Kind {
	return actors.Kind{Name: KindName, New: func(actors.Identity) actors.Actor { return &shell{} }}
}

// shell is the life of a keeper.
type shell struct {
	k          Keep
	asker      actors.Asker
	core       *task.Global
	queue      []task.Input // the core bounds its requests
	alarm      actors.Alarm
	partitions int
	busy       bool // a job works on the core
	halted     bool
}

// closed is the end of the last job; that of the others is task.GlobalEffects.
type closed struct{ err error }

// Receive implements actors.Actor.
func (s *shell) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
	case Keep:
		s.k, s.asker, s.core = m, c.Asker(), task.NewGlobal(m.Config)
		s.look()
	case Changed:
		s.look()
	case task.Tick:
		s.alarm.Rang()
		s.queue = append(s.queue, m)
	case task.Input:
		s.queue = append(s.queue, m)
	case Halt:
		s.halted = true
	case task.GlobalEffects:
		s.carry(c, m)
	case closed:
		c.ReplyTo(s.asker, m.err)
		c.Stop(nil)
	case actors.Stopping:
		for _, in := range s.queue {
			task.Discard(in)
		}
		return
	default:
		c.Unknown(m)
	}
	s.run(c)
}

// look tells the core of another number of partitions.
func (s *shell) look() {
	if s.core == nil { // Keep is on its way
		return
	}
	if is := s.k.Partitions(); is != s.partitions {
		s.partitions, s.queue = is, append(s.queue, task.Described{Partitions: is})
	}
}

// run begins the next job, unless one is under way.
func (s *shell) run(c actors.Context) {
	if s.busy || len(s.queue) == 0 && !s.halted {
		return
	}
	core, now := s.core, c.Now()
	if s.busy = true; s.halted {
		c.Go(func() any { return closed{core.Close()} })
		return
	}
	in := s.queue[0]
	s.queue = slices.Delete(s.queue, 0, 1)
	c.Go(func() any { return step(core, now, in) })
}

func step(core *task.Global, now time.Time, in task.Input) (end any) {
	defer func() {
		if r := recover(); r != nil { // else nobody could open these rows again
			end = closed{errors.Join(fmt.Errorf("keeper of a global table panicked: %v", r), core.Close())}
		}
	}()
	e, err := core.Step(now, in)
	if err != nil {
		return closed{errors.Join(err, core.Close())}
	}
	return e
}

func (s *shell) carry(c actors.Context, e task.GlobalEffects) {
	if s.busy = false; s.halted {
		return
	}
	post := c.Post()
	e.Carry(s.k.Ports, s.k.Config.App, func(in task.Input) { post(in) })
	s.alarm.Set(c, e.Wake, task.Tick{})
}
