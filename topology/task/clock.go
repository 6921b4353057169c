package task

import (
	"time"

	"github.com/millstream-io/millstream/topology/plan"
)

// SetClock tells the core how far the times of the following Steps are ahead of the median clock of the cluster.
func (c *Core) SetClock(ahead time.Duration) { c.ahead = ahead }

// wall is the time of the Step on the median clock, for what is stored, shown to user code, or compared with a record's timestamp.
// No deadline may be made from it: it drops the monotonic reading, which Add would shift too.
func (c *Core) wall() time.Time {
	if c.ahead == 0 {
		return c.now
	}
	return c.now.Round(0).Add(-c.ahead)
}

// ClockObserver is an Observer that also receives stream time.
type ClockObserver interface {
	Observer

	// Clocked reports the stream time and the reasons for it, before each commit.
	Clocked(id ID, c plan.Clock)
}

// Clock is the stream time of the task, and the records that explain it.
func (c *Core) Clock() plan.Clock {
	at := plan.Clock{StreamTime: c.inst.StreamTime()}
	if inst, ok := c.inst.(plan.Clocked); ok {
		at = inst.Clock()
	}
	if at.MovedBy.Topic == "" && at.StreamTime.Equal(c.movedBy.Time) {
		at.MovedBy = c.movedBy
	}
	at.HeldBy = c.heldBy(at)
	return at
}

// resumeTime advances stream time to what an earlier task attempt has committed.
func (c *Core) resumeTime(positions []Position) {
	c.inst.SetStreamTime(c.restoredTime())
	for _, p := range positions {
		if p.Committed == NotCommitted || p.Committed > p.End || p.Recreated {
			continue // it was another topic
		}
		at, offset, known := decodeNote(p.Note)
		c.inst.SetStreamTime(at)
		if i := c.inputOf(p.Topic); i >= 0 && c.time.inst != nil {
			t, _ := decodeTimes(p.Note)
			c.time.inst.Resume(c.inputs[i].source, t.NewestMs, t.ShiftMs)
		}
		if known && at.After(c.movedBy.Time) {
			c.movedBy = plan.TimedRecord{Topic: p.Topic, Offset: offset, Time: at}
		}
	}
}

// observeClock reports the stream time, if the observer wants it.
func (c *Core) observeClock(at plan.Clock) {
	if o, ok := c.cfg.Observer.(ClockObserver); ok {
		o.Clocked(c.cfg.ID, at)
	}
}

// noteFor returns the commit metadata for a topic: the stream time, and the record that advanced it if that is from this topic.
// If fields follow, it always has an @, because 0.2.0 reads the stream time up to that.
func noteFor(at plan.Clock, topic string, fieldsFollow bool) string {
	if at.MovedBy.Topic == topic {
		return encodeNote(at.StreamTime, at.MovedBy.Offset)
	}
	note := encodeNote(at.StreamTime, NotCommitted)
	if fieldsFollow && note != "" {
		note += "@"
	}
	return note
}
