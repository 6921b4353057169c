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

// The kind of the host actor, and the name of its one activation on each node.
const (
	KindName = "connector"
	Name     = "host"
)

// Ports holds the host actor's dependencies. Its functions must not block.
type Ports struct {
	Self   record.MemberID
	Shared bool // other nodes can join the cluster
	Logger *slog.Logger
	System *actors.System // the kind of Tasks is registered in it

	Table func() *placement.Table
	// Desired returns the connectors that should run, by name. Nobody changes the map afterwards.
	Desired func() map[string]DesiredState
	// Offer sends a heartbeat to the controller. done runs once, with the revision that the lease renewal requires.
	Offer func(o placement.Offer, deadline time.Time, done func(revision uint64, err error))
	// Publish receives the statuses of a connector's tasks on this node whenever they change.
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

// shell is one incarnation of the host actor.
type shell struct {
	p       Ports
	hosted  map[string]*hosted
	rng     *rand.Rand
	closing bool
	closers []actors.Asker
}

// hosted is a connector's core with its timer and its task actors.
type hosted struct {
	*hosting
	name   string
	alarm  actors.Alarm
	actors map[int]actors.Ref // of the last attempt of each task
}

// toCore is a message that carries an input for one core.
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
