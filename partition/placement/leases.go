package placement

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// The timing of node liveness.
const (
	// Beat is the interval of a node's heartbeats.
	Beat = time.Second
	// Lease is how long a node counts as alive after its last heartbeat. It outlasts a few lost messages, a controller election
	// and a short disk stall or garbage collection pause, and ends long before clients give up.
	Lease = 6 * time.Second
	// LongAway is the absence after which a node is no longer expected back soon. A machine reboots in less time.
	LongAway = 5 * time.Minute
)

// Leases tracks the node heartbeats that one controller has received. It starts with a full lease for every node, because the
// previous controller may have received heartbeats that this one has not.
type Leases struct {
	since  time.Time // leases count from this time at the earliest
	looked time.Time
	heard  map[record.MemberID]time.Time
}

// Mark says that a node went away, or is back.
type Mark struct {
	Member record.MemberID
	Away   bool
}

// NewLeases starts to track the nodes.
func NewLeases(now time.Time) *Leases {
	return &Leases{since: now, looked: now, heard: map[record.MemberID]time.Time{}}
}

// Heard records a node's heartbeat.
func (l *Leases) Heard(now time.Time, m record.MemberID) { l.heard[m] = now }

// Silent returns the time since a node's last heartbeat, as far as this controller knows.
func (l *Leases) Silent(now time.Time, m record.MemberID) time.Duration {
	if at := l.heard[m]; at.After(l.since) {
		return now.Sub(at)
	}
	return now.Sub(l.since)
}

// Absent returns how long a node has been away, including the time before this controller started, or 0 for a node that is
// present.
func (l *Leases) Absent(now time.Time, m *Member) time.Duration {
	if !m.Away {
		return 0
	}
	silent := l.Silent(now, m.ID)
	if m.AwaySinceMs == 0 || silent < Lease { // after a full outage, every node gets the time to come back
		return silent
	}
	return max(silent, now.Sub(time.UnixMilli(m.AwaySinceMs)))
}

// Marks lists the changes of liveness that the table does not have yet, ascending by node. The controller calls Marks about every
// Beat. A gap of half a lease means that the controller itself was paused. Heartbeats may then still wait in its mailbox, so all
// nodes get a new lease.
func (l *Leases) Marks(now time.Time, t *Table) []Mark {
	if now.Sub(l.looked) > Lease/2 {
		l.since = now
	}
	l.looked = now
	var marks []Mark
	for _, m := range t.MembersByID() {
		heard, here := l.heard[m.ID]
		switch silent := l.Silent(now, m.ID) >= Lease; {
		case m.Start == 0: // it has not registered, or is standalone, and sends no heartbeats
		case silent && !m.Away:
			marks = append(marks, Mark{m.ID, true})
		case m.Away && here && now.Sub(heard) < Lease:
			marks = append(marks, Mark{m.ID, false})
		}
	}
	return marks
}
