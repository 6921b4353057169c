package group

import (
	"fmt"
	"time"
)

func (g *Coordinator) sessionOf(m *managedMember) time.Duration {
	if m.isClassic() {
		return m.session
	}
	return g.timing().SessionTimeout
}

func (g *Coordinator) renewSession(m *managedMember) {
	m.expires = g.now.Add(g.sessionOf(m))
	g.due(m.expires)
}

// rebalanceDeadline schedules the end of a member's rebalance timeout.
func (g *Coordinator) rebalanceDeadline(m *managedMember) time.Time {
	at := g.now.Add(max(m.rebalance, leastPatience))
	g.due(at)
	return at
}

// restartTimeouts gives the members their full time again, after a period in which their requests could not arrive.
func (g *Coordinator) restartTimeouts() {
	for _, m := range g.managed.members {
		g.renewSession(m)
		if len(m.revoking) > 0 {
			m.revokeBy = g.rebalanceDeadline(m)
		}
		if !m.syncBy.IsZero() {
			m.syncBy = g.rebalanceDeadline(m)
		}
		m.rejoinBy = time.Time{} // its next heartbeat sets it again
	}
}

// expireManaged removes the members that have missed a deadline, and schedules the remaining deadlines.
func (g *Coordinator) expireManaged() {
	for _, m := range g.managed.sorted() {
		switch {
		case g.reached(m.expires):
			g.dismiss(m, fmt.Sprintf("a member was silent for its session of %s", g.sessionOf(m)))
		case g.reached(m.revokeBy):
			g.dismiss(m, fmt.Sprintf("a member did not revoke %d partitions within its rebalance timeout of %s", len(m.revoking), m.rebalance))
		case g.reached(m.rejoinBy), g.reached(m.syncBy):
			g.dismiss(m, fmt.Sprintf("a classic member did not rejoin within its rebalance timeout of %s", m.rebalance))
		}
	}
}

// reached reports whether a deadline is set and has come. A later one is scheduled.
func (g *Coordinator) reached(at time.Time) bool { return !at.IsZero() && !g.waitUntil(at) }

// waitUntil reports whether a time is still to come, and if so schedules a Tick for it.
func (g *Coordinator) waitUntil(at time.Time) bool {
	if !g.now.Before(at) {
		return false
	}
	g.due(at)
	return true
}
