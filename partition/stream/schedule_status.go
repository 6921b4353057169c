package stream

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	// lastingTransaction is how long a transaction holds up the schedules before that is reported.
	lastingTransaction = 5 * time.Second

	maxBadSchedules  = 1024 // that a stream remembers
	badSchedulesOnce = 10   // that a Step reports
)

// CheckSchedules requests a ScheduleStatus.
type CheckSchedules struct{}

// ScheduleStatus says which schedules do not fire.
type ScheduleStatus struct {
	Held   bool          // all of them wait for a lasting transaction
	HeldAt record.Offset // where that begins

	Throttled bool // they have recently been late because of MaxFiringRate

	Bad      int // how many of the stream's records are a BadSchedule, at least
	FirstBad BadSchedule
}

func (c *Core) checkSchedules(req ReqID) {
	status := ScheduleStatus{Throttled: c.now.Before(c.scheduling.rate.reportUntil)}
	if c.blockedByTransaction() && c.now.Sub(c.stableSince) >= lastingTransaction {
		status.Held, status.HeldAt = true, c.view.LastStable
	}
	c.forgetRemovedBadSchedules()
	if bad := c.scheduling.bad; len(bad) > 0 {
		first := slices.Min(slices.Collect(maps.Keys(bad)))
		status.Bad, status.FirstBad = len(bad), BadSchedule{first, bad[first]}
	}
	c.reply(req, status)
}

func (c *Core) reportBadSchedule(offset record.Offset, err error) {
	if len(c.out.BadSchedules) < badSchedulesOnce {
		c.out.BadSchedules = append(c.out.BadSchedules, BadSchedule{offset, err})
	}
	s := &c.scheduling
	if s.bad == nil {
		s.bad = map[record.Offset]error{}
	} else if len(s.bad) == maxBadSchedules && len(c.out.BadSchedules) < badSchedulesOnce { // not for each of a flood
		c.forgetRemovedBadSchedules()
	}
	if len(s.bad) < maxBadSchedules {
		s.bad[offset] = err
	}
}

func (c *Core) forgetRemovedBadSchedules() {
	maps.DeleteFunc(c.scheduling.bad, func(offset record.Offset, _ error) bool { return !c.index.Has(offset) })
}
