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

// The timing of the task lease. Package lease has the node's side.
const (
	// HostBeat is the interval of a host's heartbeats.
	HostBeat = 500 * time.Millisecond
	// HostLease is how long the controller leaves a host its tasks after the last heartbeat has arrived.
	HostLease = 3 * time.Second
	// HostTrust is how long a host runs its tasks after it sent an accepted heartbeat. It is shorter than HostLease, so the host
	// stops before another host starts.
	HostTrust = HostLease * 2 / 3
	// MovePause is the cooldown of a task that has moved, during which it is not moved for balance.
	MovePause = 10 * time.Second
)

// Hosting is the controller's side of the task lease: the heartbeats that one controller has received from the hosts of one
// application. Like Leases, it starts with a full lease for every node.
type Hosting struct {
	name     string
	since    time.Time // leases count from this time at the earliest
	looked   time.Time
	offers   map[record.MemberID]Offer
	heard    map[record.MemberID]time.Time
	arrivals map[string]arrival // by task
	held     time.Time          // until then no host may start the application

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

// NewHosting starts to track an application's hosts.
func NewHosting(now time.Time, app string) *Hosting {
	return &Hosting{
		name: app, since: now, looked: now,
		offers: map[record.MemberID]Offer{}, heard: map[record.MemberID]time.Time{}, arrivals: map[string]arrival{},
		removals: map[record.MemberID]removal{},
	}
}

// Hear records a heartbeat, and reports whether it differs from the host's last one. Errors: fault.PolicyViolation for a topology
// that is incompatible with the running one; fault.RebalanceInProgress if the running one may be about to end, and during a
// reset.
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
			return fault.New(fault.PolicyViolation, "application %q runs on node %d with another topology: %s", h.name, m,
				strings.Join(differ, "; ")).WithHint("stop it on all nodes first, or give the new topology another id")
		default:
			err = fault.New(fault.RebalanceInProgress, "node %d may still run another topology of application %q", m, h.name).
				WithHint("this one runs when that has ended")
		}
	}
	return err
}

// members lists the nodes that host the application, or are about to, ascending.
func (h *Hosting) members(a *App) []record.MemberID {
	all := slices.AppendSeq(slices.Collect(maps.Keys(a.Hosts)), maps.Keys(h.offers))
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(m record.MemberID) bool { return h.offers[m].Gone })
}

// Hold keeps the application from starting until a time. Error: fault.NonEmptyGroup if it is running.
func (h *Hosting) Hold(t *Table, until time.Time) error {
	if on := h.members(t.App(h.name)); len(on) > 0 {
		return fault.New(fault.NonEmptyGroup, "application %q runs, on nodes %v", h.name, on).WithHint("stop it everywhere first")
	}
	h.held = until
	return nil
}

// Idle reports whether there is nothing left to remember.
func (h *Hosting) Idle(now time.Time, t *Table) bool {
	return len(h.offers) == 0 && t.Apps[h.name] == nil && !now.Before(h.held)
}

// Heard returns the planner's input. down reports whether a node's process is known to be gone. The controller calls Heard more
// often than hosts send heartbeats. A gap of half a lease means that the controller itself was paused, and all hosts then get a
// new lease.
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
