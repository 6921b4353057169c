package task

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/watermark"
)

// eventTime computes a task's watermark: the lowest time among the inputs that are not idle, or the highest of all if all are
// idle.
//
// The time of an input in time order is that of its newest record. The time of a topic that several tasks write comes from
// surveys of those tasks. Idleness applies only to what was read before a survey's end offsets, so a burst that reaches one input
// first cannot overtake the others.
type eventTime struct {
	inst    watermark.Instance // nil: stream time follows the records
	holds   bool               // an operator uses stream time
	atOnce  bool               // see watermark.Survey
	floorMs int64              // how far idle inputs have let the watermark advance
	again   time.Time          // when to retry an advance that a policy has deferred; zero: none is pending
	moved   bool               // since the last survey
}

// inputTime is the event-time state of one input.
type inputTime struct {
	watermark.Role
	marks      watermark.Queue
	end        record.Offset // at the newest survey
	surveyedMs int64         // the newest time of a record that is known to be before end
	askedMs    int64         // the newest time when the pending survey was requested
	unordered  bool          // the times of its records do not bound those that follow
	capped     bool          // see watermark.Mark
}

func newInputTime(r watermark.Role) inputTime {
	return inputTime{
		Role: r, marks: watermark.NewQueue(), end: NotCommitted, surveyedMs: watermark.None, askedMs: watermark.None, unordered: r.Derived,
	}
}

// layTime assigns the inputs their roles.
func (c *Core) layTime() {
	c.time.floorMs = watermark.None
	c.time.inst, _ = c.inst.(watermark.Instance)
	for i, role := range watermark.Roles(c.cfg.Graph, c.sub) {
		c.inputs[i].time = newInputTime(role)
		c.time.holds = c.time.holds || role.Holds && c.time.inst != nil
		for _, t := range role.Tables {
			if t.First || c.inOrder {
				c.inputs[i].gate.tables = append(c.inputs[i].gate.tables, table{c.inputs[c.inputOf(t.Source.Topic)], t.First})
			}
		}
	}
}

func (c *Core) newestOf(in *inputPartition) int64 {
	if c.time.inst == nil {
		return watermark.None
	}
	return c.time.inst.Newest(in.source)
}

// passMarks applies the marks whose offsets the inputs have reached.
func (c *Core) passMarks() {
	for _, in := range c.inputs {
		t := &in.time
		if t.marks.Pass(in.position); in.position <= t.end || in.reached() {
			t.surveyedMs = c.newestOf(in)
		}
		if t.marks.Drained() && t.end >= 0 && !t.Derived {
			t.unordered = false // the records of former writers have been read
		}
	}
}

// timeOf is the time of an input whose newest record has the time newestMs.
func (t *inputTime) timeOf(newestMs int64) int64 {
	switch written := t.marks.Passed.TimeMs; {
	case !t.unordered:
		return max(newestMs, written)
	case t.capped:
		return min(newestMs, written)
	default:
		return written
	}
}

// timeAhead is the time of an input including its next record.
func (c *Core) timeAhead(in *inputPartition) int64 {
	newest, most := c.newestOf(in), c.cfg.Graph.MaxAhead
	if in.hasHead && c.inOrder && (most == 0 || in.headMs <= c.wall().Add(most).UnixMilli()) {
		newest = max(newest, in.headMs)
	}
	return in.time.timeOf(newest)
}

// holding reports whether an input affects the watermark.
func (in *inputPartition) holding() bool { return in.time.Holds && in.there && !in.reached() }

// isIdle reports whether an input was idle at the newest survey, and nothing has come since. One of a bounded run is at its end.
func (c *Core) isIdle(in *inputPartition) bool {
	return in.reached() || !in.bounded && in.time.marks.Idle() && in.position <= in.time.end
}

// limitFor is how far the records of an input may move stream time.
func (c *Core) limitFor(next *inputPartition) int64 {
	if next.time.Lookup {
		return watermark.None
	}
	limit := watermark.Never
	for _, in := range c.inputs {
		switch {
		case !in.holding(), in == next && !in.time.unordered:
		case in == next:
			limit = min(limit, in.time.marks.Passed.TimeMs)
		case c.time.atOnce && !in.time.Derived && !in.hasHead && in.position >= in.end:
		default:
			limit = min(limit, c.timeAhead(in))
		}
	}
	return limit
}

// watermark is how far stream time may go without another record.
func (c *Core) watermark() int64 {
	all, active, highest := watermark.Never, watermark.Never, watermark.None
	over := c.finishing.told && c.quiet()
	for _, in := range c.inputs {
		t := &in.time
		if !in.there || t.Lookup {
			continue
		}
		if highest = max(highest, t.surveyedMs); over {
			highest = max(highest, c.newestOf(in))
		}
		if !in.holding() {
			continue
		}
		all, highest = min(all, t.timeOf(c.newestOf(in))), max(highest, t.timeOf(t.surveyedMs))
		if !over && !c.isIdle(in) {
			active = min(active, t.timeOf(t.surveyedMs))
		}
	}
	c.time.floorMs = max(c.time.floorMs, min(active, highest))
	if all == watermark.Never {
		return c.time.floorMs
	}
	return max(c.time.floorMs, all)
}

// followsRecords reports whether stream time needs nothing but the records: there is one input, in time order.
func (c *Core) followsRecords() bool {
	return !c.time.holds || len(c.inputs) == 1 && !c.inputs[0].time.Derived && c.inputs[0].time.end < 0
}

// advanceTime moves stream time to the watermark, as far as there is room. It reports whether records may follow.
func (c *Core) advanceTime() (reached bool, err error) {
	if c.surveys.round > 0 {
		c.passMarks()
	}
	t := &c.time
	if c.now.Before(t.again) {
		return false, nil
	}
	to := watermark.None
	if !c.followsRecords() {
		to = c.watermark()
	}
	for now := c.streamMs(); to > max(now, c.surveys.approachedMs) || !t.again.IsZero(); now = c.streamMs() {
		if !c.room() {
			return false, nil
		}
		c.idle, t.moved = idleness{}, true
		if err := c.moveTime(func() (err error) { reached, err = t.inst.Approach(max(to, now)); return err }); err != nil || !t.again.IsZero() {
			return false, err
		}
		if reached {
			c.surveys.approachedMs = to // calls may still hold stream time back
		}
	}
	return true, nil
}

func (c *Core) streamMs() int64 { return c.inst.StreamTime().UnixMilli() }

// moveTime fires the timers that an advance of stream time makes due. No input record is at fault for an error there, so policies
// get an empty one.
func (c *Core) moveTime(move func() error) error {
	c.begin()
	c.resumed = record.Record{TimestampMs: c.wall().UnixMilli()}
	c.raw, c.time.again = &c.resumed, time.Time{}
	err := c.undone(move())
	c.raw = nil
	if retry, ok := err.(*plan.RetryError); ok { //nolint:errorlint // operators return it as it is
		c.time.again = c.now.Add(retry.After)
		return nil
	}
	return err
}

// heldBy returns what the task waits for.
func (c *Core) heldBy(clock plan.Clock) plan.Hold {
	for _, in := range c.inputs {
		if c.tooFarAhead(in) {
			return in.ahead.slowest.Hold
		}
		if t := c.awaitedTable(in); t != nil && c.now.Sub(in.gate.since) >= time.Second {
			return c.holdOf(t, plan.HoldTable)
		}
	}
	if c.followsRecords() || !clock.Newest.After(clock.StreamTime) {
		return plan.Hold{}
	}
	active := slices.DeleteFunc(slices.Clone(c.inputs), func(in *inputPartition) bool { return !in.holding() || c.isIdle(in) })
	if len(active) == 0 {
		return plan.Hold{}
	}
	oldest := active[0]
	for _, in := range active[1:] {
		if c.timeAhead(in) < c.timeAhead(oldest) {
			oldest = in
		}
	}
	if m := oldest.time.marks.Passed; m.HeldBy.Topic != "" && c.now.Sub(m.At) < 2*slowestSurvey {
		return m.HeldBy
	}
	return c.holdOf(oldest, plan.HoldOldest)
}

func (c *Core) holdOf(in *inputPartition, why plan.HoldReason) plan.Hold {
	return plan.Hold{App: c.cfg.ID.App, Topic: in.source.Topic, Partition: c.cfg.ID.Partition, Reason: why}
}
