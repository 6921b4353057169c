package connector

import (
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/placement/lease"
	"github.com/millstream-io/millstream/proto/record"
)

// The kind, and its one identity on each member.
const (
	KindName = "connector"
	Name     = "host"
)

// Ports is what the actor works with. Its functions must not block.
type Ports struct {
	Self   record.MemberID
	Shared bool // others can join the cluster
	Logger *slog.Logger
	System *actors.System // has the kind of Tasks

	Table func() *placement.Table
	// Desired has the connectors that are to run, by name. The map is not changed.
	Desired func() map[string]DesiredState
	// Offer tells the controller. done runs once, and gets the revision that a lease begins with.
	Offer func(o placement.Offer, deadline time.Time, done func(revision uint64, err error))
	// Publish gets the tasks of a connector that are here, whenever these have changed.
	Publish      func(connector string, generation uint64, tasks map[int]TaskStatus)
	Report       func(Report) []byte
	ForgetTopics func(connector string)
}

// Kind returns the kind of the host actor, which supervises the task actors.
func Kind(p Ports) actors.Kind {
	return actors.Kind{Name: KindName, Restart: supervise.Task(), New: func(actors.Identity) actors.Actor {
		return &shell{p: p, hosted: map[string]*hosted{}, rng: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))}
	}}
}

// shell is one life of the actor.
type shell struct {
	p       Ports
	hosted  map[string]*hosted
	rng     *rand.Rand
	closing bool
	closers []actors.Asker
}

// hosted is a core with what carries out its effects.
type hosted struct {
	*hosting
	name   string
	alarm  actors.Alarm
	actors map[int]actors.Ref // of the last attempt of each task
}

// toCore is an input on its way to a core.
type toCore struct {
	to *hosted
	in any
}

type timerFired struct{}

// Receive implements actors.Actor.
func (s *shell) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
		s.start(c)
	case Changed:
		s.refresh(c)
	case toCore:
		s.step(c, m.to, m.in)
	case Restart:
		s.step(c, s.hosted[m.Connector], m)
		c.Reply(Done{})
	case ForgetTopics:
		s.p.ForgetTopics(m.Connector)
		c.Reply(Done{})
	case Report:
		c.Reply(Reported{s.p.Report(m)})
	case Close:
		s.close(c)
	case actors.Stopping:
	default:
		c.Unknown(m)
	}
	s.respondToClose(c)
}

// start stops the tasks of a host actor that has crashed, and also cleans up connectors that are only left in the table.
func (s *shell) start(c actors.Context) {
	for _, ref := range s.p.System.Living(TaskKindName) {
		ref.Tell(stopTask{})
	}
	for app := range s.p.Table().Apps {
		if name, ok := placement.ConnectorOf(app); ok {
			s.host(name)
		}
	}
	s.refresh(c)
}

func (s *shell) host(name string) {
	if s.hosted[name] == nil {
		core := newHosting(s.p.Table(), name, s.p.Self, s.p.Shared, s.rng)
		s.hosted[name] = &hosted{hosting: core, name: name, actors: map[int]actors.Ref{}}
	}
}

func (s *shell) refresh(c actors.Context) {
	var desiredStates map[string]DesiredState
	if !s.closing { // while closing, the table still shows when the controller has removed this node
		desiredStates = s.p.Desired()
	}
	for name := range desiredStates {
		s.host(name)
	}
	t := s.p.Table()
	for name, h := range s.hosted {
		if desired := desiredStates[name]; desired != h.desired || t.App(h.app) != h.table {
			s.step(c, h, desired)
		}
	}
}

func (s *shell) close(c actors.Context) {
	s.closing, s.closers = true, append(s.closers, c.Asker())
	for _, h := range s.hosted {
		s.step(c, h, Close{})
	}
}

func (s *shell) respondToClose(c actors.Context) {
	if len(s.hosted) > 0 {
		return
	}
	for _, a := range s.closers {
		c.ReplyTo(a, Done{})
	}
	s.closers = nil
}

func (s *shell) step(c actors.Context, h *hosted, in any) {
	if h == nil || s.hosted[h.name] != h {
		return
	}
	if _, ok := in.(timerFired); ok {
		h.alarm.Rang()
	}
	e, post := h.Step(c.Now(), s.p.Table(), in), c.Post()
	for _, n := range e.stop {
		h.actors[n].Tell(stopTask{})
	}
	for _, n := range e.abandoned {
		s.p.Logger.Error("task of a connector does not end, and is left behind", "connector", h.name, "task", n)
	}
	if e.heartbeatErr != nil {
		s.p.Logger.Warn("tasks of a connector are not placed yet", "connector", h.name, "err", e.heartbeatErr)
	}
	if e.statusChanged {
		s.p.Publish(h.name, h.current.Generation, h.statuses())
	}
	for _, l := range e.begin {
		h.actors[l.Task] = spawn(s.p.System, c.Now(), h.name, l, func(o Outcome) { post(toCore{h, ended{l.Task, l.Epoch, o}}) })
	}
	if r := e.heartbeat; r != nil {
		s.p.Offer(r.Offer, r.Deadline, func(revision uint64, err error) {
			post(toCore{h, lease.Response{ID: r.ID, Revision: revision, Err: err}})
		})
	}
	h.alarm.Set(c, e.wake, toCore{h, timerFired{}})
	if h.idle() {
		delete(s.hosted, h.name)
	}
}
