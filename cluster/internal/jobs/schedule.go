package jobs

import (
	"time"

	"github.com/millstream-io/millstream/cluster/observe/jobreport"
)

// storeGap is the least time between two passes. It bounds the writes to the metadata that jobs can cause.
const storeGap = 200 * time.Millisecond

// work is what the reconciler starts on the pool.
type work int

const (
	noWork work = iota
	passWork
	forgetWork
)

// schedule decides when the reconciler works. It is pure, and its zero value waits for a change.
//
// While there are jobs, a pass follows a second after the last one, because an instance dies by sending nothing. When an
// instance starts or ends, it follows after storeGap. Example: a pass ends at 0 ms, and instances start at 50 and 120 ms.
// One pass at 200 ms has both. If it takes 10 ms, the next is due at 1,210 ms.
//
// Special cases:
//   - Without jobs there is no timer, so that an idle node stays idle. Any change of the metadata then causes a pass: it may
//     be the first entry, which this node needs if it becomes that job's coordinator.
//   - With jobs, changes of the metadata are ignored. The timer covers them, and each write of a pass is one.
//   - A change during a pass counts for the next, since the pass may have read the state before it.
//   - A pass that is due goes before a forget, so that requests cannot hold up the entries. They have the gaps.
type schedule struct {
	statusChanged, tableChanged bool // since the last pass began

	busy     bool
	hasJobs  bool      // in the last pass
	passedAt time.Time // when that ended
}

// next returns the work that begins now, which the caller must start. With noWork, wakeAt is when to ask again if nothing
// happens until then, or zero.
func (s *schedule) next(now time.Time, forgetWaits bool) (_ work, wakeAt time.Time) {
	if s.busy {
		return noWork, time.Time{}
	}
	due := s.passDue(now)
	switch {
	case !due.IsZero() && !due.After(now):
		s.busy = true
		s.statusChanged = false
		s.tableChanged = false
		return passWork, time.Time{}
	case forgetWaits:
		s.busy = true
		return forgetWork, time.Time{}
	}
	return noWork, due
}

// passDue returns the time of the next pass, or zero if none is needed.
func (s *schedule) passDue(now time.Time) time.Time {
	switch {
	case s.hasJobs && s.statusChanged:
		return s.passedAt.Add(storeGap)
	case s.hasJobs:
		return s.passedAt.Add(jobreport.StatusInterval)
	case s.statusChanged || s.tableChanged:
		return now
	}
	return time.Time{}
}

func (s *schedule) passEnded(now time.Time, hasJobs bool) {
	s.busy = false
	s.hasJobs = hasJobs
	s.passedAt = now
}

func (s *schedule) forgetEnded() { s.busy = false }
