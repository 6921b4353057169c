package host

import (
	"fmt"
	"maps"
	"math/rand/v2"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/global"
	"github.com/millstream-io/millstream/actors/standby"
	"github.com/millstream-io/millstream/actors/supervise"
	taskactor "github.com/millstream-io/millstream/actors/task"
	"github.com/millstream-io/millstream/partition/placement/lease"
	"github.com/millstream-io/millstream/proto/fault"
)

// KindName is the kind of the host actor.
const KindName = "host"

// hostName is the one identity of that kind.
const hostName = "applications"

// Messages of the host actor.
type (
	add   struct{ view *view } // run an application; has a response
	toApp struct {             // for the core of an application
		view *view
		in   any
	}
	changed    struct{}             // the table has changed
	beginReset struct{ app string } // keep an application from running; has a response
	endReset   struct{ app string }
	closing    struct{} // accept no more applications; the response follows the end of the last one
)

// kind returns the kind of the host actor. Its state survives a crash of the actor, as its applications do.
func kind(s *shell) actors.Kind {
	return actors.Kind{Name: KindName, Restart: supervise.Replica(), New: func(actors.Identity) actors.Actor { return s }}
}

// shell is the host actor. It tracks the applications on this host, and carries out the effects of their cores.
type shell struct {
	h      *Host
	rng    *rand.Rand
	hosted map[*view]*hosted
	resets map[string]bool // applications that are being reset: they may not run
	closed bool
	waits  actors.Asker // waits for the end of the last application

	standbys uint64 // the number started so far, which is the epoch of the last
}

// hosted is an application with its timer.
type hosted struct {
	core  *application
	alarm actors.Alarm
}

// Receive implements actors.Actor.
func (s *shell) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case add:
		s.add(c, m.view)
	case toApp:
		s.step(c, m.view, m.in)
	case changed:
		for _, v := range s.h.all() {
			s.step(c, v, refresh{})
			v.tellGlobals(global.Changed{})
		}
	case sweep:
		c.Go(func() any { return s.h.sweep(m) })
	case swept:
		c.After(s.h.c.CleanupDelay/sweepsPerDelay, sweep(m))
	case beginReset:
		c.Reply(s.beginReset(m.app))
	case endReset:
		delete(s.resets, m.app)
	case closing:
		s.closed, s.waits = true, c.Asker()
		s.tellEmpty(c)
	case actors.Started:
		if s.h.c.Shared {
			c.Self().Tell(swept{})
		}
	case actors.Stopping:
	default:
		c.Unknown(m)
	}
}

// add accepts an application. It rejects a second one of the same name, and responds with ErrClosed after Close.
func (s *shell) add(c actors.Context, v *view) {
	name := v.graph.App
	switch {
	case s.closed:
		c.Reply(ErrClosed)
		return
	case s.h.find(name) != nil:
		c.Reply(fmt.Errorf("application %q runs on this node already: give the topology another id", name))
		return
	case s.resets[name]:
		c.Reply(fmt.Errorf("application %q is being reset: run it when that is done", name))
		return
	}
	s.hosted[v] = &hosted{core: newApplication(v, s.h.c.Port.App(name), s.h.c.Workers, s.h.c.Logger, s.rng)}
	s.publish(func(r *appSet) { r.running[name] = v })
	c.Reply(nil)
	s.step(c, v, begun{})
}

// publish shows the set of applications to other goroutines.
func (s *shell) publish(change func(*appSet)) {
	old := s.h.appSet.Load()
	now := &appSet{running: maps.Clone(old.running), past: maps.Clone(old.past)}
	change(now)
	s.h.appSet.Store(now)
}

// step gives an application's core an input. It passes on a new table first, because a response may overtake Changed.
func (s *shell) step(c actors.Context, v *view, in any) {
	if t := s.h.c.Port.App(v.graph.App); t != v.table.Load() {
		s.feed(c, v, tableChanged{t})
	}
	s.feed(c, v, in)
}

// feed gives an application's core one input, and carries out the effects.
func (s *shell) feed(c actors.Context, v *view, in any) {
	a := s.hosted[v]
	if a == nil {
		return // the application has ended
	}
	if _, ok := in.(timerFired); ok {
		a.alarm.Rang()
	}
	e := a.core.Step(c.Now(), in)
	for _, w := range e.response {
		w.done(w.err)
	}
	s.carryTasks(v, e)
	s.carryStandbys(v, e)
	if e.heartbeat != nil {
		s.sendHeartbeat(v, e.heartbeat)
	}
	a.alarm.Set(c, e.wake, toApp{v, timerFired{}})
	if e.over {
		v.revoke()
		s.remove(c, v)
	}
	if e.job != nil {
		v.jobs <- e.job // there is room: see view.jobs
	}
}

// carryTasks starts attempts last, because the messages and stops of the same Step are meant for the previous attempts.
func (s *shell) carryTasks(v *view, e effects) {
	for _, o := range e.tell {
		if ref, ok := s.h.c.System.Lookup(taskactor.KindName, v.graph.App+"/"+o.task); ok { // otherwise it is already stopping
			ref.Tell(o.what)
		}
	}
	for _, t := range e.stop {
		s.h.c.System.Stop(taskactor.KindName, v.graph.App+"/"+t)
	}
	for _, p := range e.start {
		if _, err := s.h.c.System.Activate(taskactor.KindName, p.App+"/"+p.Task, p.Epoch); err != nil {
			s.h.tell(v, ended{p.Task, p.Epoch, err})
		}
	}
	for _, t := range e.moved {
		if moved := s.h.c.Observer.Moved; moved != nil {
			moved(v.id(t))
		}
	}
}

func (s *shell) carryStandbys(v *view, e effects) {
	for _, t := range e.standDown {
		if ref, ok := s.h.c.System.Lookup(standby.KindName, v.graph.App+"/"+t); ok {
			ref.Tell(standby.Halt{})
		}
	}
	for _, t := range e.standBy {
		s.standbys++
		if _, err := s.h.c.System.Activate(standby.KindName, v.graph.App+"/"+t, s.standbys); err != nil {
			s.h.tell(v, standbyEvent{t, standbyEnded{err}})
		}
	}
}

func (s *shell) sendHeartbeat(v *view, r *lease.Request) {
	respond := func(revision uint64, err error) { s.h.tell(v, lease.Response{ID: r.ID, Revision: revision, Err: err}) }
	if err := s.h.checkUpgraded(v); err != nil && !r.Offer.Gone {
		respond(0, err)
		return
	}
	s.h.c.Port.Offer(v.who, r.Offer, r.Deadline, respond)
}

// remove forgets an application whose tasks have ended.
func (s *shell) remove(c actors.Context, v *view) {
	delete(s.hosted, v)
	name := v.graph.App
	s.publish(func(r *appSet) {
		delete(r.running, name)
		if len(r.past) < maxPast || r.past[name] != nil {
			r.past[name] = v.graph
		}
	})
	s.tellEmpty(c)
}

func (s *shell) tellEmpty(c actors.Context) {
	if s.closed && len(s.hosted) == 0 {
		c.ReplyTo(s.waits, nil)
	}
}

// beginReset keeps an application from being run.
func (s *shell) beginReset(name string) any {
	switch {
	case s.closed:
		return ErrClosed
	case s.h.find(name) != nil:
		return fault.New(fault.NonEmptyGroup, "application %q runs", name).WithHint("stop it first")
	case s.resets[name]:
		return fault.New(fault.NonEmptyGroup, "application %q is being reset already", name).WithHint("wait for that")
	}
	s.resets[name] = true
	return nil
}

// Changed reports that topics or placements have changed. It returns at once.
func (h *Host) Changed() { h.ref.Tell(changed{}) }
