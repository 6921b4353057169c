package controller

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// planAgain is the timer message that checks for expired leases and cooldowns. The timer runs only while there are applications.
type planAgain struct{}

// hosted is an application that several nodes may host.
type hosted struct {
	*placement.Hosting
	busy bool // a plan is being committed, and the next plan must build on it
}

func (s *shell) runAlone(c actors.Context, m RunAlone) {
	t, o := s.table(), m.Offer
	switch begin := placement.PlanAlone(t.App(o.App), o); {
	case o.Gone:
		s.single(c, m.Deadline)(s.p.Policy.RemoveTasks(o.App, nil))
	case len(begin) > 0:
		s.single(c, m.Deadline)(s.p.Policy.PlaceTasks(t, o.App, begin))
	default:
		c.Reply(Done{})
	}
}

// hosted returns the controller's state of an application, and makes sure that the planAgain timer runs.
func (s *shell) hosted(c actors.Context, name string) *hosted {
	if s.apps[name] == nil {
		s.apps[name] = &hosted{Hosting: placement.NewHosting(c.Now(), name)}
	}
	if !s.plans {
		s.plans = true
		c.After(placement.HostBeat/2, planAgain{})
	}
	return s.apps[name]
}

func (s *shell) offer(c actors.Context, m OfferTasks) {
	t, o := s.table(), m.Offer
	news, err := false, meta.CheckOffer(t, o)
	if err == nil {
		news, err = s.hosted(c, o.App).Hear(c.Now(), t, o)
	}
	if err != nil {
		c.Reply(err)
		return
	}
	c.Reply(OfferHeard{Revision: s.apps[o.App].Revision(c.Now(), t, o)})
	if news {
		s.plan(c, o.App)
	}
}

func (s *shell) hold(c actors.Context, m HoldApp) {
	if err := s.hosted(c, m.App).Hold(s.table(), m.Until); err != nil {
		c.Reply(err)
		return
	}
	c.Reply(Done{})
}

func (s *shell) planAll(c actors.Context) {
	t := s.table()
	if !t.Joinable() {
		return
	}
	for name, a := range t.Apps {
		if len(a.Hosts) > 0 {
			s.hosted(c, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.apps)) {
		if a := s.apps[name]; !a.busy && a.Idle(c.Now(), t) {
			delete(s.apps, name)
		} else {
			s.plan(c, name)
		}
	}
}

// roomLasts is how long a disk must have had room before tasks return. Their leaving may be all that has made it.
const roomLasts = time.Minute

func (s *shell) fullNodes(now time.Time) map[record.MemberID]bool {
	if s.tending == nil {
		return nil
	}
	full := map[record.MemberID]bool{}
	for id, last := range s.tending.states {
		if !last.fullAt.IsZero() && now.Sub(last.fullAt) < roomLasts {
			full[id] = true
		}
	}
	return full
}

// plan proposes the next change of an application's task assignment, if there is one.
func (s *shell) plan(c actors.Context, name string) {
	a, t := s.hosted(c, name), s.table()
	heard := a.Heard(c.Now(), t, func(m record.MemberID) bool { return s.p.Down != nil && s.p.Down(m) })
	if a.busy {
		return
	}
	heard.Full = s.fullNodes(c.Now())
	plan, deadline := placement.PlanTasks(t, name, heard), c.Now().Add(tendWithin)
	command := s.p.Policy.ChangeApp(t, plan)
	if command.IsZero() {
		return
	}
	a.busy = true
	a.Proposed(t, plan, deadline)
	s.propose(c, []step{{command: command}}, deadline, func(c actors.Context, steps []step) {
		a.busy = false
		if steps[0].err == nil { // a rejected plan waits for planAgain
			s.plan(c, name)
		}
	})
}
