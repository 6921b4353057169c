package task

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/plan"
)

// idlePause is the shortest time between two moves of stream time while nothing comes.
const idlePause = time.Second

// idleness is how long nothing has come to a task, and how far stream time has gone on without a record. It goes on
// only for what waits for it, and only when the ends of the inputs say that there is nothing to read:
//
//	quiet for Graph.IdleAfter → what waits, and when it is due → Locate → Located: still quiet → Advance
type idleness struct {
	since     time.Time // of the quiet; zero: there is none
	looked    bool      // due is known
	due       time.Time // zero: nothing waits
	early     time.Time // not before
	asked     time.Time // when the ends were asked for; zero: they were not
	confirmed time.Time // until when nothing had come; zero: not known

	// Where other tasks write an input, a survey confirms in place of Locate.
	wantsSurvey bool
	surveying   bool // the newest request was made for that
}

// goOn moves stream time on with the clock where nothing comes.
func (c *Core) goOn() error {
	if c.finishing.told {
		c.idle = idleness{}
		return c.finish()
	}
	after := c.cfg.Graph.IdleAfter
	inst, ok := c.inst.(plan.Waiting)
	if after == 0 || !ok || c.inst.StreamTime().IsZero() || c.cfg.common.Run != nil { // a bounded run gives out what waits at its end
		return nil
	}
	i, quiet := &c.idle, c.quiet() && c.writersIdle()
	if c.taken > 0 || !quiet {
		*i = idleness{}
	}
	if !quiet {
		return nil
	}
	if i.since.IsZero() {
		i.since = c.now
	}
	if c.now.Before(i.since.Add(after)) || c.full() || c.out.asking {
		return nil
	}
	if !i.confirmed.IsZero() {
		to := c.inst.StreamTime().Add(i.confirmed.Sub(i.since) - after).Truncate(time.Millisecond)
		*i = idleness{since: i.confirmed.Add(-after), early: i.confirmed.Add(idlePause)}
		if err := c.moveTime(func() error { return inst.Advance(to) }); err != nil || !c.time.again.IsZero() {
			return err
		}
	}
	if !i.looked {
		at, waits, err := inst.Due()
		if err != nil {
			return c.undone(err)
		}
		if i.looked = true; waits {
			i.due = i.since.Add(after + max(at.Sub(c.inst.StreamTime()), 0))
		}
		if waits && i.due.Before(i.early) {
			i.due = i.early
		}
	}
	if !i.due.IsZero() && !c.now.Before(i.due) && i.asked.IsZero() {
		if i.asked, i.wantsSurvey = c.now, c.followsWriters(); !i.wantsSurvey {
			c.locate()
		}
	}
	return nil
}

// quiet reports whether there is nothing to read or to process, as far as the task knows.
func (c *Core) quiet() bool {
	for _, in := range c.inputs {
		if in.there && !in.reached() && (!in.empty() || in.hasHead || in.reset || in.position < in.end) {
			return false
		}
	}
	return !c.Unfinished()
}

// writersIdle reports whether nothing is under way to the task.
func (c *Core) writersIdle() bool {
	return !slices.ContainsFunc(c.inputs, func(in *inputPartition) bool { return in.holding() && in.time.Derived && !c.isIdle(in) })
}

// confirm takes the ends of the inputs into account, as they were asked for.
func (i *idleness) confirm() {
	if !i.asked.IsZero() {
		i.confirmed, i.asked, i.wantsSurvey, i.surveying = i.asked, time.Time{}, false, false
	}
}

// wake is when goOn has something to do by itself.
func (i *idleness) wake(after time.Duration) time.Time {
	switch {
	case after == 0 || i.since.IsZero() || !i.asked.IsZero():
		return time.Time{}
	case !i.looked:
		return i.since.Add(after)
	}
	return i.due
}
