package task

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/plan"
)

// idlePause is the minimum interval between two advances of stream time while the inputs are idle.
const idlePause = time.Second

// idleness tracks how long a task has had no input, and how far stream time has advanced without records. Stream time advances
// only for a pending timer, and only when the inputs' end offsets confirm that there is nothing to read:
//
//	quiet for Graph.IdleAfter → find the next timer → Locate → Located: still quiet → Advance
//
// Stream time then runs as fast as the wall clock, from IdleAfter after the last record on. With an IdleAfter of 10 s,
// stream time at 12:00:00, and a window that closes at 12:00:30:
//
//	 0 s   the last record is processed
//	10 s   the task finds the timer, which is due in another 30 s
//	40 s   it requests the end offsets
//	41 s   they show nothing new: stream time advances to 12:00:30, and the window closes
//
// Special cases:
//   - The advance counts up to the request for the end offsets, not to the response: a record may have arrived in
//     between.
//   - A task that lags, or whose request fails, never advances. Otherwise an outage would make the waiting records late.
//   - After an advance the quiet period goes on, so the next timer does not wait for IdleAfter again.
//   - Before the first record there is no stream time to advance.
type idleness struct {
	since     time.Time // the start of the quiet period; zero: there is none
	looked    bool      // due is known
	due       time.Time // zero: no timer is pending
	early     time.Time // the earliest next advance
	asked     time.Time // when the end offsets were requested; zero: they were not
	confirmed time.Time // until when no record had arrived; zero: not known

	// Where other tasks write an input, a survey confirms in place of Locate.
	wantsSurvey bool
	surveying   bool // the newest request was made for that
}

// goOn advances stream time with the wall clock while the inputs are idle.
func (c *Core) goOn() error {
	if c.finishing.told {
		c.idle = idleness{}
		return c.finish()
	}
	after := c.cfg.Graph.IdleAfter
	inst, hasTimers := c.inst.(plan.Waiting)
	isBounded := c.cfg.common.Run != nil // such a run flushes at its end instead
	if after == 0 || !hasTimers || isBounded || c.inst.StreamTime().IsZero() {
		return nil
	}
	i := &c.idle
	quiet := c.quiet() && c.writersIdle()
	if c.taken > 0 || !quiet {
		*i = idleness{}
	}
	if !quiet {
		return nil
	}
	if i.since.IsZero() {
		i.since = c.now
	}
	if c.now.Before(i.since.Add(after)) {
		return nil
	}
	if c.full() || c.out.asking { // there is no room for what the timers would write
		return nil
	}
	if !i.confirmed.IsZero() {
		to := c.inst.StreamTime().Add(i.confirmed.Sub(i.since) - after).Truncate(time.Millisecond)
		*i = idleness{since: i.confirmed.Add(-after), early: i.confirmed.Add(idlePause)}
		err := c.moveTime(func() error { return inst.Advance(to) })
		if deferred := !c.time.again.IsZero(); err != nil || deferred {
			return err
		}
	}
	if !i.looked {
		at, waits, err := inst.Due()
		if err != nil {
			return c.undone(err)
		}
		i.looked = true
		if waits {
			i.due = i.since.Add(after + max(at.Sub(c.inst.StreamTime()), 0))
		}
		if waits && i.due.Before(i.early) {
			i.due = i.early
		}
	}
	timerIsDue := !i.due.IsZero() && !c.now.Before(i.due)
	if timerIsDue && i.asked.IsZero() {
		i.asked = c.now
		i.wantsSurvey = c.followsWriters()
		if !i.wantsSurvey {
			c.locate()
		}
	}
	return nil
}

// quiet reports whether there is nothing to read or to process, as far as the task knows.
func (c *Core) quiet() bool {
	for _, in := range c.inputs {
		if !in.there || in.reached() {
			continue
		}
		hasFetched := in.hasHead || !in.empty()
		hasUnfetched := in.reset || in.position < in.end
		if hasFetched || hasUnfetched {
			return false
		}
	}
	return !c.Unfinished()
}

// writersIdle reports whether nothing is in flight to the task.
func (c *Core) writersIdle() bool {
	return !slices.ContainsFunc(c.inputs, func(in *inputPartition) bool { return in.holding() && in.time.Derived && !c.isIdle(in) })
}

// confirm records that the end offsets showed no new records at the time of their request.
func (i *idleness) confirm() {
	if !i.asked.IsZero() {
		i.confirmed = i.asked
		i.asked = time.Time{}
		i.wantsSurvey = false
		i.surveying = false
	}
}

// wake returns when goOn next has work.
func (i *idleness) wake(after time.Duration) time.Time {
	switch {
	case after == 0 || i.since.IsZero():
		return time.Time{}
	case !i.asked.IsZero(): // the response causes a Step
		return time.Time{}
	case !i.looked:
		return i.since.Add(after)
	}
	return i.due
}
