package host

import (
	"cmp"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// clockWarnings is the minimum interval between two warnings of a task about its records' timestamps.
const clockWarnings = 10 * time.Minute

// passedBy identifies an operator that has dropped records, and the reason.
type passedBy struct {
	node *plan.Node
	why  string
}

// clockReport is a task attempt's report of its stream time and its dropped records. It is immutable.
type clockReport struct {
	passed    map[passedBy]int64
	joins     joinCounts
	clock     plan.Clock
	partition record.Partition
}

// passedNow counts the records that a task attempt has dropped and not yet reported. Only the attempt's Steps use it.
type passedNow struct {
	records map[passedBy]int64
	joins   joinCounts
	late    warning
	ahead   warning
	noRoom  warning

	retries   int // of requests to the cluster, in a row
	retriedAt time.Time
}

// warning limits the rate of one kind of log warning.
type warning struct {
	records int64 // since the last warning
	due     time.Time
}

func newPassedNow() *passedNow { return &passedNow{records: map[passedBy]int64{}} }

// ready reports whether there is something to warn of, and the interval has passed.
func (w *warning) ready(now time.Time) bool { return w.records > 0 && !now.Before(w.due) }

// given starts the interval until the next warning.
func (w *warning) given(now time.Time) { *w = warning{due: now.Add(clockWarnings)} }

// Clocked implements task.ClockObserver.
func (o taskObserver) Clocked(id task.ID, c plan.Clock) {
	var before clockReport
	if reported := o.attempt.reported.Load(); reported != nil {
		before = *reported
	}
	after := clockReport{passed: before.passed, joins: before.joins.plus(o.passed.joins), clock: c, partition: id.Partition}
	if len(o.passed.records) > 0 {
		after.passed = sum(before.passed, maps.Clone(o.passed.records))
	}
	o.attempt.reported.Store(&after)
	o.passed.joins = joinCounts{}
	for by, n := range o.passed.records {
		if by.why == app.Late {
			o.passed.late.records += n
		}
	}
	clear(o.passed.records)
	o.passed.ahead.records += max(0, c.Ahead-before.clock.Ahead)
	now := o.h.c.Now()
	if w := &o.passed.late; w.ready(now) {
		o.h.c.Logger.Warn("records come too late for their windows", "task", id.String(), "records", w.records,
			"stream_time", c.StreamTime, movedBy(id, c.MovedBy))
		w.given(now)
	}
	if w := &o.passed.ahead; w.ready(now) {
		o.h.c.Logger.Warn("records are too far ahead to move stream time", "task", id.String(), "records", w.records,
			"stream_time", c.StreamTime, "last", c.LastAhead.Time, "topic", c.LastAhead.Topic,
			"partition", id.Partition, "offset", c.LastAhead.Offset)
		w.given(now)
	}
}

// movedBy describes the record that advanced stream time as log attributes, which are empty if it is unknown.
func movedBy(id task.ID, r plan.TimedRecord) slog.Attr {
	if r.Topic == "" {
		return slog.Attr{}
	}
	return slog.Group("moved_by", "topic", r.Topic, "partition", id.Partition, "offset", r.Offset)
}

// times adds the task's dropped records and its stream time to a report.
func (t *shown) times(r *app.Task, of string) {
	passed, joins, clock, partition := t.passed, t.joins, t.clock, t.partition
	if t.attempt != nil {
		if reported := t.attempt.reported.Load(); reported != nil {
			passed, joins, clock, partition = sum(passed, reported.passed), joins.plus(reported.joins), reported.clock, reported.partition
		}
	}
	for by, n := range passed {
		if by.why == app.Late {
			r.Late += n
		} else {
			r.Skipped += n
		}
		r.Passed = append(r.Passed, app.Passed{Node: by.node.Name, Place: by.node.Place(), Why: by.why, Records: n})
	}
	slices.SortFunc(r.Passed, func(a, b app.Passed) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Why, b.Why))
	})
	r.Unmatched, r.Misplaced = joins.unmatched, joins.misplaced
	if clock.StreamTime.IsZero() && clock.HeldBy == (plan.Hold{}) {
		return
	}
	r.Clock = &app.Clock{
		StreamTimeMs: orZeroMs(clock.StreamTime), NewestMs: orZeroMs(clock.Newest), MovedBy: timed(clock.MovedBy, partition),
		Ahead: clock.Ahead, LastAhead: timed(clock.LastAhead, partition), HeldBy: heldBy(clock.HeldBy, of),
	}
}

func orZeroMs(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

// heldBy omits the topics of other applications, which the caller may have no permission to see.
func heldBy(h plan.Hold, of string) *app.Hold {
	switch {
	case h == plan.Hold{}:
		return nil
	case h.App != of:
		return &app.Hold{App: h.App, Reason: string(h.Reason)}
	}
	return &app.Hold{App: h.App, Topic: h.Topic, Partition: h.Partition, Reason: string(h.Reason)}
}

func timed(r plan.TimedRecord, p record.Partition) *app.TimedRecord {
	if r.Topic == "" {
		return nil
	}
	return &app.TimedRecord{Topic: r.Topic, Partition: p, Offset: r.Offset, TimeMs: r.Time.UnixMilli()}
}
