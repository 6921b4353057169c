package placement

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The times of applications that several members may host.
const (
	// HostBeat is how often a host repeats its offer.
	HostBeat = 500 * time.Millisecond
	// HostLease is how long its tasks stay its own after it was last heard of.
	HostLease = 3 * time.Second
	// HostTrust is how long it works on by an offer that was heard: it stops before anybody else begins.
	HostTrust = HostLease * 2 / 3
	// MovePause is how long a task that has moved is not moved again for balance.
	MovePause = 10 * time.Second
)

// Hosting is what one controller has heard of the hosts of one application. Like Leases it begins with a full lease for
// everybody.
type Hosting struct {
	name     string
	since    time.Time // nobody can have been heard of before
	looked   time.Time
	offers   map[record.MemberID]Offer
	heard    map[record.MemberID]time.Time
	arrivals map[string]arrival // by task
	held     time.Time          // until then nobody may begin to run it

	removals map[record.MemberID]removal
}

// removal is a proposed plan that takes a host's run out of the table.
type removal struct {
	run      uint64
	revision uint64    // that the plan builds on; it cannot be applied to any other
	until    time.Time // when the plan counts as lost
}

type arrival struct {
	on record.MemberID
	at time.Time
}

// NewHosting begins to listen.
func NewHosting(now time.Time, app string) *Hosting {
	return &Hosting{
		name: app, since: now, looked: now,
		offers: map[record.MemberID]Offer{}, heard: map[record.MemberID]time.Time{}, arrivals: map[string]arrival{},
		removals: map[record.MemberID]removal{},
	}
}

// Hear takes an offer, and reports whether it says something new. Errors: fault.PolicyViolation for a topology that does
// not fit the one that runs; fault.RebalanceInProgress where that one may be about to end, and during a reset.
func (h *Hosting) Hear(now time.Time, t *Table, o Offer) (news bool, err error) {
	last, known := h.offers[o.Member]
	if !o.Gone && (!known || last.Gone || last.Host.Run != o.Host.Run) {
		if err := h.admit(now, t.App(h.name), o); err != nil {
			return false, err
		}
	}
	h.offers[o.Member], h.heard[o.Member] = o, now
	return !reflect.DeepEqual(last, o), nil
}

// Proposed records a plan that is on its way to the metadata log, and may be committed until deadline. It stays on record for
// a lease longer, because a successor may commit the plan while this controller still responds to heartbeats.
func (h *Hosting) Proposed(t *Table, plan *App, deadline time.Time) {
	was := t.App(h.name)
	for m, host := range was.Hosts {
		if plan.Hosts[m].Run != host.Run {
			h.removals[m] = removal{host.Run, was.Revision, deadline.Add(HostLease)}
		}
	}
}

// Revision returns the revision that a host's table must have before an accepted heartbeat renews the host's lease. While a
// plan that removes the host is being committed, that is the next revision: the present one lists tasks that the host is losing.
func (h *Hosting) Revision(now time.Time, t *Table, o Offer) uint64 {
	revision := t.App(h.name).Revision
	if r := h.removals[o.Member]; r.run == o.Host.Run && r.revision == revision && now.Before(r.until) {
		return revision + 1
	}
	return revision
}

func (h *Hosting) admit(now time.Time, a *App, o Offer) (err error) {
	if now.Before(h.held) {
		return fault.New(fault.RebalanceInProgress, "application %q is being reset", h.name).WithHint("it runs when that is done")
	}
	for _, m := range h.members(a) {
		other, heard := h.offers[m]
		if !heard {
			other.Subs = a.Subs
		}
		switch differ := Differences(other.Subs, o.Subs); {
		case m == o.Member || len(differ) == 0:
		case heard && !other.Host.Leaving:
			return fault.New(fault.PolicyViolation, "application %q runs on member %d with another topology: %s", h.name, m,
				strings.Join(differ, "; ")).WithHint("stop it on all members first, or give the new topology another id")
		default:
			err = fault.New(fault.RebalanceInProgress, "member %d may still run another topology of application %q", m, h.name).
				WithHint("this one runs when that has ended")
		}
	}
	return err
}

// members are those that host the application, or are about to, ascending.
func (h *Hosting) members(a *App) []record.MemberID {
	all := slices.AppendSeq(slices.Collect(maps.Keys(a.Hosts)), maps.Keys(h.offers))
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(m record.MemberID) bool { return h.offers[m].Gone })
}

// Hold keeps the application from being run until a time. Error: fault.NonEmptyGroup where it runs.
func (h *Hosting) Hold(t *Table, until time.Time) error {
	if on := h.members(t.App(h.name)); len(on) > 0 {
		return fault.New(fault.NonEmptyGroup, "application %q runs, on members %v", h.name, on).WithHint("stop it everywhere first")
	}
	h.held = until
	return nil
}

// Idle reports whether there is nothing left to remember.
func (h *Hosting) Idle(now time.Time, t *Table) bool {
	return len(h.offers) == 0 && t.Apps[h.name] == nil && !now.Before(h.held)
}

// Heard tells the planner what it needs. down reports whether the process of a member is known to be gone. It is asked more
// often than hosts beat: if it was not for half a lease, the controller itself stood still, and all get a new one.
func (h *Hosting) Heard(now time.Time, t *Table, down func(record.MemberID) bool) Heard {
	if now.Sub(h.looked) > HostLease/2 {
		h.since = now
	}
	h.looked = now
	all := Heard{Offers: h.offers, Lost: map[record.MemberID]Reason{}, Resting: map[string]bool{}}
	for m := range t.Members {
		switch {
		case down(m):
			all.Lost[m] = HostDown
		case min(now.Sub(h.since), now.Sub(h.heard[m])) >= HostLease:
			all.Lost[m] = LeaseOver
		default:
			continue
		}
		delete(h.offers, m)
	}
	for m := range t.Removed {
		all.Lost[m] = HostDown
		delete(h.offers, m)
	}
	for name, task := range t.App(h.name).Tasks {
		if h.arrivals[name].on != task.Member {
			h.arrivals[name] = arrival{task.Member, now}
		}
		if task.From != 0 && now.Sub(h.arrivals[name].at) < MovePause {
			all.Resting[name] = true
		}
	}
	return all
}
