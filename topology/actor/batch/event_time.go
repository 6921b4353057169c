package batch

import (
	"time"

	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/watermark"
)

// maxHops is how many sends in a row pass an event time on. The next one gets the wall clock, so that actors that send to each other
// for ever do not hold watermarks back.
const maxHops = 32

// eventTime is the time of a task's actors. Nothing in the task waits for it; it is committed for the readers of their outputs.
type eventTime struct {
	now       func() time.Time
	maxAhead  time.Duration
	streamMs  int64 // the highest of a message
	emittedMs int64 // the highest of an emitted record, so that calls and timers without output close no windows
}

func newEventTime(rt plan.Runtime, g *plan.Graph) eventTime {
	return eventTime{now: rt.Now, maxAhead: g.MaxAhead, streamMs: watermark.None, emittedMs: watermark.None}
}

// raise moves a time to ms, unless that is earlier or too far ahead.
func (t *eventTime) raise(highest *int64, ms int64) {
	if ms > *highest && (t.maxAhead == 0 || ms <= t.now().Add(t.maxAhead).UnixMilli()) {
		*highest = ms
	}
}

// StreamTime implements plan.Instance.
func (t *eventTime) StreamTime() time.Time {
	if t.streamMs == watermark.None {
		return time.Time{}
	}
	return time.UnixMilli(t.streamMs)
}

// SetStreamTime implements plan.Instance.
func (t *eventTime) SetStreamTime(at time.Time) {
	if !at.IsZero() {
		t.raise(&t.streamMs, at.UnixMilli())
	}
}

// Newest implements watermark.Instance.
func (t *eventTime) Newest(*plan.Node) int64 { return t.emittedMs }

// Resume implements watermark.Instance.
func (t *eventTime) Resume(_ *plan.Node, newestMs, _ int64) { t.raise(&t.emittedMs, newestMs) }

// Pending implements watermark.Instance. Unfinished messages hold watermarks back by their offsets.
func (*eventTime) Pending() (int64, error) { return watermark.Never, nil }

// InTimers implements watermark.Instance. It exempts actors from topology.MaxRecordBytes: they have their own limits, whose violation
// reaches the caller.
func (*eventTime) InTimers() bool { return true }

// Shift implements watermark.Instance.
func (*eventTime) Shift() int64 { return 0 }

// Limit implements watermark.Instance.
func (*eventTime) Limit(int64) {}

// Approach implements watermark.Instance.
func (*eventTime) Approach(int64) (bool, error) { return true, nil }

// Due implements plan.Waiting.
func (*eventTime) Due() (time.Time, bool, error) { return time.Time{}, false, nil }

// Advance implements plan.Waiting.
func (*eventTime) Advance(time.Time) error { return nil }
