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
//
// With two inputs in time order:
//
//	newest of a   newest of b                            watermark
//	        100            40                                   40   b holds it back
//	        100            40   a survey finds b idle          100   this becomes floorMs
//	        120            60   b has a record again           100   it never goes back, so that record is behind stream time
//
// Special cases:
//   - An input that only fills a lookup table is ignored. One whose records reach no operator that uses stream time
//     never holds the watermark back, but its time counts for the highest.
//   - The records of an unordered input say nothing about those that follow, so only its writers' watermark counts.
//   - An input of a bounded run is never idle before its bound, so the run's result does not depend on the wall clock.
//   - A task with one input in time order needs none of this: its stream time follows the records.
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

// layTime assigns the inputs their roles, and the tables that they wait for; see gate.
func (c *Core) layTime() {
	c.time.floorMs = watermark.None
	c.time.inst, _ = c.inst.(watermark.Instance)
	for i, role := range watermark.Roles(c.cfg.Graph, c.sub) {
		c.inputs[i].time = newInputTime(role)
		if role.Holds && c.time.inst != nil {
			c.time.holds = true
		}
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
		t.marks.Pass(in.position)
		if withinSurvey := in.position <= t.end; withinSurvey || in.reached() {
			t.surveyedMs = c.newestOf(in)
		}
		hasNoWriters := t.end >= 0 && !t.Derived // by the newest survey
		if hasNoWriters && t.marks.Drained() {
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

// timeAhead is the time of an input including its next record, unless that record is too far ahead of the wall clock.
func (c *Core) timeAhead(in *inputPartition) int64 {
	newest := c.newestOf(in)
	most := c.cfg.Graph.MaxAhead
	knowsNextTime := in.hasHead && c.inOrder
	if knowsNextTime && (most == 0 || in.headMs <= c.wall().Add(most).UnixMilli()) {
		newest = max(newest, in.headMs)
	}
	return in.time.timeOf(newest)
}

// holding reports whether an input affects the watermark.
func (in *inputPartition) holding() bool { return in.time.Holds && in.there && !in.reached() }

// isIdle reports whether an input was idle at the newest survey, and nothing has come since. One of a bounded run is at its end.
func (c *Core) isIdle(in *inputPartition) bool {
	if in.bounded {
		return in.reached()
	}
	return in.time.marks.Idle() && in.position <= in.time.end
}

// limitFor is how far the records of an input may move stream time.
func (c *Core) limitFor(next *inputPartition) int64 {
	if next.time.Lookup {
		return watermark.None
	}
	limit := watermark.Never
	for _, in := range c.inputs {
		switch {
		case !in.holding():
		case in == next && !in.time.unordered: // its own records may move stream time
		case in == next:
			limit = min(limit, in.time.marks.Passed.TimeMs)
		case c.time.atOnce && in.isReadSource(): // it is idle without a survey
		default:
			limit = min(limit, c.timeAhead(in))
		}
	}
	return limit
}

// isReadSource reports whether no task writes an input, and it is read to its last known end.
func (in *inputPartition) isReadSource() bool {
	return !in.time.Derived && !in.hasHead && in.position >= in.end
}

// watermark is how far stream time may go without another record.
func (c *Core) watermark() int64 {
	all := watermark.Never    // the lowest time of the inputs that hold it
	active := watermark.Never // the same without the idle ones, as of the newest survey
	highest := watermark.None
	over := c.finishing.told && c.quiet() // no record will come, so all inputs count as idle
	for _, in := range c.inputs {
		t := &in.time
		if !in.there || t.Lookup {
			continue
		}
		highest = max(highest, t.surveyedMs)
		if over {
			highest = max(highest, c.newestOf(in))
		}
		if !in.holding() {
			continue
		}
		all = min(all, t.timeOf(c.newestOf(in)))
		highest = max(highest, t.timeOf(t.surveyedMs))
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
	if !c.time.holds {
		return true
	}
	if len(c.inputs) != 1 {
		return false
	}
	t := &c.inputs[0].time
	wasSurveyed := t.end >= 0
	return !t.Derived && !wasSurveyed
}

// advanceTime moves stream time to the watermark, as far as there is room. It reports whether records may follow. It
// moves in steps, because the timers of each may fill the output. A step that a policy has deferred is repeated first,
// even without a new watermark.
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
		c.idle = idleness{}
		t.moved = true
		err := c.moveTime(func() (err error) {
			reached, err = t.inst.Approach(max(to, now))
			return err
		})
		if deferred := !t.again.IsZero(); err != nil || deferred {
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
	c.raw = &c.resumed
	c.time.again = time.Time{}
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
	m := oldest.time.marks.Passed
	isRecent := c.now.Sub(m.At) < 2*slowestSurvey
	if m.HeldBy.Topic != "" && isRecent { // the cause is further upstream
		return m.HeldBy
	}
	return c.holdOf(oldest, plan.HoldOldest)
}

func (c *Core) holdOf(in *inputPartition, why plan.HoldReason) plan.Hold {
	return plan.Hold{App: c.cfg.ID.App, Topic: in.source.Topic, Partition: c.cfg.ID.Partition, Reason: why}
}
