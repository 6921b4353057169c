package topology

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// MaxAhead protects stream time from timestamps in the future: a record whose event time is more than d ahead of the wall clock
// does not advance it at all. Such a record is processed like any other, and counted, and later records with correct times do not
// become late. Without this option, one wrong timestamp, say from a device whose clock is years ahead, makes all following
// records late, and their windows stay empty.
//
// If such a record advanced stream time before the option was set, stream time goes back to the wall clock when the application
// restarts. d must be at least a millisecond; a few minutes allow for clock skew.
func MaxAhead(d time.Duration) BuilderOption {
	return builderOption(func(b *Builder) {
		b.maxAhead = d
		if d < time.Millisecond {
			b.fault(b.at, "MaxAhead is %s, a millisecond is the least", d)
		}
	})
}

// clock is the stream time of an instance.
type clock struct {
	streamTime time.Time // the watermark: the highest event time so far, as far as the limit has allowed

	maxAhead  time.Duration // 0: no limit
	source    *plan.Node    // read the record that last advanced it; nil: see plan.Clock
	offset    record.Offset // of that record
	ahead     int64         // records that were too far ahead
	lastAhead plan.TimedRecord
}

// move handles the time of a record that is ahead of stream time, or is the newest of its source.
func (in *instance) move(t time.Time, source *plan.Node, offset record.Offset) error {
	if in.tooFar(t) {
		in.ahead++
		in.lastAhead = plan.TimedRecord{Topic: source.Topic, Offset: offset, Time: t}
		return nil
	}
	ms := t.UnixMilli()
	in.newest[source.ID] = max(in.newest[source.ID], ms)
	if ms > in.limitMs {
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

// resume advances stream time to that of an earlier task attempt, and returns it. A time too far ahead is replaced by the wall
// clock.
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
