package placement

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// How members show that they are there.
const (
	// Beat is how often a member says so.
	Beat = time.Second
	// Lease is how long it counts as there after it was last heard of. It outlasts a few lost messages, an election of the
	// controller and a disk or a collector that stands still for a moment, and ends long before clients give up.
	Lease = 6 * time.Second
	// LongAway is when a member that is away is no more expected soon: a machine can start anew in less.
	LongAway = 5 * time.Minute
)

// Leases is what one controller has heard of the members. It begins with a full lease for everybody: who decided before has
// heard what this one has not.
type Leases struct {
	since  time.Time // nobody can have been heard of before
	looked time.Time
	heard  map[record.MemberID]time.Time
}

// Mark says that a member went away, or is back.
type Mark struct {
	Member record.MemberID
	Away   bool
}

// NewLeases begins to listen.
func NewLeases(now time.Time) *Leases {
	return &Leases{since: now, looked: now, heard: map[record.MemberID]time.Time{}}
}

// Heard notes that a member is there.
func (l *Leases) Heard(now time.Time, m record.MemberID) { l.heard[m] = now }

// Silent is for how long nobody has heard of a member, as far as is known.
func (l *Leases) Silent(now time.Time, m record.MemberID) time.Duration {
	if at := l.heard[m]; at.After(l.since) {
		return now.Sub(at)
	}
	return now.Sub(l.since)
}

// Absent is for how long a member has been away, also before this controller began; 0 for one that is not.
func (l *Leases) Absent(now time.Time, m *Member) time.Duration {
	if !m.Away {
		return 0
	}
	silent := l.Silent(now, m.ID)
	if m.AwaySinceMs == 0 || silent < Lease { // after an outage of all, everybody gets the time to come back
		return silent
	}
	return max(silent, now.Sub(time.UnixMilli(m.AwaySinceMs)))
}

// Marks lists what the table does not say yet of who is there, ascending by member. It is asked about every Beat. If it was
// not for half a lease, the controller itself stood still: what members sent meanwhile may wait behind this question, so
// they all get a new lease.
func (l *Leases) Marks(now time.Time, t *Table) []Mark {
	if now.Sub(l.looked) > Lease/2 {
		l.since = now
	}
	l.looked = now
	var marks []Mark
	for _, m := range t.MembersByID() {
		heard, here := l.heard[m.ID]
		switch silent := l.Silent(now, m.ID) >= Lease; {
		case m.Start == 0: // it has not registered, or nobody else can reach it: it says nothing
		case silent && !m.Away:
			marks = append(marks, Mark{m.ID, true})
		case m.Away && here && now.Sub(heard) < Lease:
			marks = append(marks, Mark{m.ID, false})
		}
	}
	return marks
}
