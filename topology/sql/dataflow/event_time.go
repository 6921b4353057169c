package dataflow

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A task's watermark follows the timestamps of records, but a query names columns. An operator may delete state or close
// a window by the watermark only if it knows how far a column can be from its record's timestamp. This file works that
// out while the query is compiled. It starts at each scan, and follows the columns up the plan. The result is a lag for
// each column that has one: the least and the greatest value of the record's time minus the column.
//
// Example: a stream's TIMESTAMP column is ts, with 5 s of grace, and it is cut into tumbling windows of a minute.
//
//	column         lag in ms
//	ts             0 to 0
//	window_start   0 to 59,999
//	window_end     -60,000 to -1
//	ts + INTERVAL  none
//
// So no record of a window is later than window_start + 59,999 ms, and GROUP BY window_start can close the window 65 s
// after its start. An operator whose column has no lag is left to the general form, which the watermark does not clean up.
//
// Special cases:
//   - A flow with retractions has no event time, because a retraction may come at any time after its row.
//   - A TIMESTAMP column of the type VARCHAR has no lag: the record's time is parsed from it, and its value is no time.
//   - A projection keeps the lag of a copied column only. The exception is GREATEST over the times of all records that
//     interval joins have combined, since a joined record has the latest of those times.
//   - A union keeps the columns that have a lag in every input, with a range that covers them all.
//   - Two flows together have the longer grace period, and none unless both declare one.

const (
	dayMs = 24 * 60 * 60 * 1000
	// defaultGraceMs is ksqlDB's default grace period.
	defaultGraceMs = dayMs
	// maxSpanMs is a century. Longer spans of event time are cut to it, so that their sums fit a time.Duration.
	maxSpanMs = 36_500 * dayMs
)

// eventTime relates the columns of an append-only flow to the times of its records, which the watermark follows.
type eventTime struct {
	columns map[int]lag
	graceMs *int64 // of WATERMARK FOR; nil unless all sources declare one
	joins   int    // the time of a record is the latest of joins+1 records, which interval joins have combined
}

// lag is the range of a record's time minus the value of a column.
type lag struct {
	minMs, maxMs int64
	nullable     bool   // an outer join may have padded the column
	window       bool   // the column is a bound of a window
	latestOf     uint64 // a bit for each of the joined records whose latest time the column is
}

// allJoined is the lag.latestOf that has the bits of all joins+1 records.
func (e eventTime) allJoined() uint64 { return 2<<e.joins - 1 }

// exact reports whether a column always equals the time of its record.
func (e eventTime) exact(column int) bool {
	c, ok := e.columns[column]
	return ok && c.minMs == 0 && c.maxMs == 0 && !c.nullable
}

// grace returns the grace period of an operator, given that of its clause.
func (e eventTime) grace(writtenMs *int64) (ms int64, declared bool) {
	if ms := cmp.Or(writtenMs, e.graceMs); ms != nil {
		return *ms, true
	}
	return defaultGraceMs, false
}

// combinedWith returns the event time, without columns, of a flow that has the records of two others.
func (e eventTime) combinedWith(other eventTime) eventTime {
	both := eventTime{columns: map[int]lag{}}
	if e.graceMs != nil && other.graceMs != nil {
		both.graceMs = new(max(*e.graceMs, *other.graceMs))
	}
	return both
}

// eventTime returns the event time of a node that has been lowered. Stateful operators record their own in l.times, if
// they have one.
func (l *lowering) eventTime(n *rel.Node) eventTime {
	e, known := l.times[n]
	switch {
	case !l.flows[n].appendOnly:
		return eventTime{}
	case known:
		return e
	}
	switch op := n.Op.(type) {
	case *rel.Scan:
		e = scannedTime(op)
	case *rel.Filter, *rel.Unnest, *rel.Sort:
		e = l.eventTime(n.Inputs[0])
	case *rel.Project:
		e = l.eventTime(n.Inputs[0]).projected(op.Exprs)
	case *rel.Window:
		e = l.eventTime(n.Inputs[0]).windowed(op, len(n.Columns)-2) // the bounds are the last two columns
	case *rel.Union:
		e = l.eventTime(n.Inputs[0])
		for _, input := range n.Inputs[1:] {
			e = e.united(l.eventTime(input))
		}
	}
	l.times[n] = e
	return e
}

// scannedTime finds the columns that equal the time of their record.
func scannedTime(op *rel.Scan) eventTime {
	s := op.Source
	e := eventTime{columns: map[int]lag{}, graceMs: s.GraceMs}
	clock, _, _ := s.Clock()
	for i, field := range pick(s.Fields(), op.Fields) {
		declared := op.Fields[i] < len(s.Columns)
		isTimestampColumn := declared && field.Name == clock.Name && field.Type.Kind != row.Varchar
		isRowTime := !declared && field.Name == source.RowTime
		if isTimestampColumn || isRowTime {
			e.columns[i] = lag{}
		}
	}
	return e
}

func (e eventTime) projected(exprs []syntax.Expr) eventTime {
	out := eventTime{columns: map[int]lag{}, graceMs: e.graceMs, joins: e.joins}
	for i, x := range exprs {
		if c, ok := e.lagOf(x); ok {
			out.columns[i] = c
		}
	}
	return out
}

// lagOf returns the lag of an expression. Even without ok, c has the latestOf of a GREATEST, which an enclosing one
// may complete: GREATEST(GREATEST(a.ts, b.ts), c.ts).
func (e eventTime) lagOf(x syntax.Expr) (c lag, ok bool) {
	switch x := x.(type) {
	case *rel.Ref:
		c, ok = e.columns[x.Column]
	case *syntax.Call:
		if strings.EqualFold(x.Name.Text, "GREATEST") && len(x.Args) == 2 { // the time of a joined record
			left, _ := e.lagOf(x.Args[0])
			right, _ := e.lagOf(x.Args[1])
			if left.latestOf != 0 && right.latestOf != 0 {
				c.latestOf = left.latestOf | right.latestOf
			}
			hasBitForEach := e.joins < 64
			ok = hasBitForEach && c.latestOf == e.allJoined()
		}
	}
	return c, ok
}

// windowed adds the bounds of windows, as the column start and the next. A row's time is 0 to SizeMs-1 after the start
// of its window, and 1 to SizeMs before the end.
func (e eventTime) windowed(w *rel.Window, start int) eventTime {
	if c, ok := e.columns[w.Time]; ok {
		e.columns = maps.Clone(e.columns) // the input's event time shares the map
		e.columns[start] = lag{minMs: c.minMs, maxMs: c.maxMs + w.SizeMs - 1, window: true}
		e.columns[start+1] = lag{minMs: c.minMs - w.SizeMs, maxMs: c.maxMs - 1, window: true}
	}
	return e
}

func (e eventTime) united(other eventTime) eventTime {
	out := e.combinedWith(other)
	for i, a := range e.columns {
		if b, ok := other.columns[i]; ok {
			out.columns[i] = lag{
				minMs: min(a.minMs, b.minMs), maxMs: max(a.maxMs, b.maxMs), nullable: a.nullable || b.nullable, window: a.window && b.window,
			}
		}
	}
	return out
}

// windowAmong returns the index of the first of the columns that is a bound of a window, or -1.
func (e eventTime) windowAmong(columns []int) int {
	return slices.IndexFunc(columns, func(c int) bool { return e.columns[c].window && !e.columns[c].nullable })
}

// span converts milliseconds, and cuts them to maxSpanMs.
func span(ms int64) time.Duration {
	return time.Duration(min(max(ms, -maxSpanMs), maxSpanMs)) * time.Millisecond
}

// timers returns the option that gives an operator timers; see topology.WithTimers.
func (l *lowering) timers(name string, delayMs int64) topology.Option {
	return topology.WithTimers(name+"-timers", span(delayMs), l.storeOptions()...)
}

// report is lowering.store for a store that a DSL operator declares.
func (l *lowering) report(name, holds, bound string) {
	l.plan.Stores = append(l.plan.Stores, Store{Name: name, Holds: holds, Bound: bound})
	l.note("store", name)
}

// boundByTime is the bound of state that the watermark deletes.
func boundByTime(ms int64) string { return span(ms).String() + " of event time" }

// final reports whether results wait until they cannot change.
func (l *lowering) final() bool { return l.query.Plan.Emit == syntax.EmitFinal }

// lowerTimed lowers the nodes that depend on time. ok is false if a node is left to the general operators.
func (l *lowering) lowerTimed(n *rel.Node) (f flow, ok bool, err error) {
	switch op := n.Op.(type) {
	case *rel.Aggregate:
		return l.timedAggregate(n)
	case *rel.Join:
		return l.timedJoin(n, op)
	case *rel.Window, *rel.Filter, *rel.Over: // the input is lowered once, even if the node is then left to the general operators
		if f, err = l.lower(n.Inputs[0]); err != nil {
			return f, false, err
		}
	}
	l.at(n)
	switch op := n.Op.(type) {
	case *rel.Window:
		f, err = l.window(n, op, f)
		return f, true, err
	case *rel.Filter:
		return l.clockFilter(n, op, f)
	case *rel.Over:
		return l.orderedOver(n, op, f)
	}
	return f, false, nil
}
