package connector

import (
	"hash/fnv"
	"math/rand/v2"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/placement/lease"
	"github.com/millstream-io/millstream/proto/record"
)

// headStart delays the first heartbeat of nodes that will get no task, so that no task starts only to be moved.
const headStart = 250 * time.Millisecond

// weight is nearly the same for all nodes, but the heaviest node differs from connector to connector. The controller balances
// each connector separately, and would otherwise place every connector with a single task on the same node.
func weight(app string, m record.MemberID) int {
	sum := fnv.New64a()
	_, _ = sum.Write([]byte(app)) // it never fails
	return 100_000 + rand.New(rand.NewPCG(sum.Sum64(), uint64(m))).IntN(1000)
}

// newLease starts the heartbeats of h.host. No error is fatal: a connector has no caller to return one to, and the controller
// rejects new settings for as long as another node runs the former ones, which may take AbandonTime.
func (h *hosting) newLease(notBefore time.Time) {
	h.lease = lease.New(lease.Config{
		Node: h.self, Run: h.host.Run, Shared: h.shared, NotBefore: notBefore, RetryAll: true, WarnAfter: AbandonTime,
	}, h.table)
}

// beginRun registers this node for the settings in h.current.
func (h *hosting) beginRun(t *placement.Table) {
	h.host = placement.Host{Run: h.rng.Uint64() | 1, Workers: weight(h.app, h.self), Standbys: -1}
	ahead := 0
	for id, m := range t.Members {
		if !m.Away && weight(h.app, id) > h.host.Workers {
			ahead++
		}
	}
	var notBefore time.Time
	if h.shared && ahead >= h.current.Tasks {
		notBefore = h.now.Add(headStart)
	}
	h.newLease(notBefore)
}

// heartbeat sends the controller this node's state when a heartbeat is due.
func (h *hosting) heartbeat() {
	if h.idle() {
		return
	}
	h.out.heartbeat = h.lease.Heartbeat(h.now, func() placement.Offer {
		// The controller admits no node whose inputs differ from those of another, so two generations never run side by side.
		offer := placement.Offer{
			App: h.app, Member: h.self, Host: h.host, Lives: h.attemptReports(), Gone: h.drained(),
			Subs: []placement.Sub{{Tasks: h.current.Tasks, Inputs: []string{strconv.FormatUint(h.current.Generation, 16)}}},
		}
		offer.Host.Leaving = h.leaving
		return offer
	})
	h.due(h.lease.Wake(h.now))
}

// attemptReports lists the tasks on this node that are released or need a new epoch.
func (h *hosting) attemptReports() map[string]placement.Life {
	reports := map[string]placement.Life{}
	for n, t := range h.tasks {
		at, here := h.placed(n)
		l := placement.Life{Epoch: at.Epoch, Released: !t.alive && (at.Release || h.leaving), Again: at.Epoch == t.epoch && h.ready(t)}
		if here && (l.Released || l.Again) {
			reports[taskName(n)] = l
		}
	}
	return reports
}

// drained reports whether the run is ending and all its attempts have ended.
func (h *hosting) drained() bool {
	for _, t := range h.tasks {
		if t.alive {
			return false
		}
	}
	return h.leaving
}

// leaseLost reports whether the tasks must stop because other nodes may have got them.
func (h *hosting) leaseLost() bool {
	if h.current.Fenced {
		return h.shared && h.due(h.lease.Expiry().Add(fencedGrace))
	}
	return !h.lease.Valid(h.now)
}
