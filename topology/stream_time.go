package topology

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// MaxAhead bounds how far a single record may move stream time: one whose event time is more than d ahead of the
// clock does not move it at all. Such a record is processed like any other, and counted; what follows it with the
// right time does not become late. Without the option one wrong time, of a device whose clock is years ahead, makes
// every record that follows late, and their windows stay empty.
//
// Stream time that such a record has moved before the option was given goes back to the clock when the application
// starts again. d is at least a millisecond; a few minutes leave room for clocks that differ a little.
func MaxAhead(d time.Duration) BuilderOption {
	return builderOption(func(b *Builder) {
		if b.maxAhead = d; d < time.Millisecond {
			b.fault(b.at, "MaxAhead is %s, a millisecond is the least", d)
		}
	})
}

// clock is the stream time of an instance.
type clock struct {
	streamTime time.Time // the watermark: the highest event time so far, as far as the limit has allowed

	maxAhead  time.Duration // 0: records may move it as far as they like
	source    *plan.Node    // that has read the record which moved it; nil: see plan.Clock
	offset    record.Offset // of that record
	ahead     int64         // records that were too far ahead
	lastAhead plan.TimedRecord
}

// move takes the time of a record into account that is ahead of stream time, or the newest of its source.
func (in *instance) move(t time.Time, source *plan.Node, offset record.Offset) error {
	if in.tooFar(t) {
		in.ahead++
		in.lastAhead = plan.TimedRecord{Topic: source.Topic, Offset: offset, Time: t}
		return nil
	}
	ms := t.UnixMilli()
	if in.newest[source.ID] = max(in.newest[source.ID], ms); ms > in.limitMs {
		in.stops.note(ms)
		in.beyondMs, ms = max(in.beyondMs, ms), in.limitMs
		t, source = time.UnixMilli(ms), nil
	}
	if ms <= in.streamMs() || in.calls != nil && in.calls.holdsBack(t, source, offset) {
		return nil
	}
	if in.chained {
		if err := in.passDue(ms); err != nil {
			return err
		}
	}
	in.streamTime, in.source, in.offset = t, source, offset
	return nil
}

func (in *instance) tooFar(t time.Time) bool {
	return in.maxAhead > 0 && t.After(in.rt.Now().Add(in.maxAhead))
}

// resume moves stream time on to where an earlier life was, and returns that: the clock, where it was too far ahead.
func (in *instance) resume(t time.Time) time.Time {
	if in.tooFar(t) {
		t = in.rt.Now().Truncate(time.Millisecond)
	}
	if t.After(in.streamTime) {
		in.streamTime, in.source = t, nil
	}
	return t
}

// StreamTime implements plan.Instance.
func (in *instance) StreamTime() time.Time { return in.streamTime }

// SetStreamTime implements plan.Instance.
func (in *instance) SetStreamTime(t time.Time) { in.resume(t) }

// Clock implements plan.Clocked.
func (in *instance) Clock() plan.Clock {
	c := plan.Clock{StreamTime: in.streamTime, Newest: in.newestTime(), Ahead: in.ahead, LastAhead: in.lastAhead}
	if in.source != nil {
		c.MovedBy = plan.TimedRecord{Topic: in.source.Topic, Offset: in.offset, Time: in.streamTime}
	}
	return c
}
