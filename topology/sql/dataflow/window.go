package dataflow

import (
	"slices"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// In a plan, a Window node repeats each row for its windows and appends their start and end, and an Aggregate groups by
// those like by any column. timedAggregate looks for the cases in which the watermark can close such groups:
//
//	the Aggregate reads the Window      One operator does both, after the repartition. So a row of hopping windows
//	                                    crosses the topic once, and not once for each window.
//	the bounds come from further below  The operator takes the first bound in GROUP BY, and closes by its lag.
//	the Window makes sessions           See session.go.
//
// In all three, the bounds move to the front of GROUP BY, because the store keys of a window must begin with its time.
// aggregation.outputs restores the order of the statement.
//
// Example: count(*) with GROUP BY region, window_end, over tumbling windows of a minute with 5 s of grace. The operator
// groups by (window_start, window_end, region), closes a window 65 s after its start, and emits (region, window_end,
// count). Its input is repartitioned by region alone, and needs no time column if that is the time of the record.
//
// Special cases:
//   - If the time column has no lag (see event_time.go), the general operators take over. No row is late for them, and no
//     window closes.
//   - EMIT FINAL is refused then, since its results would never come, and also without a declared grace period.
//   - Rows are combined before the repartition only if their pane tells all that the calls need. So windows that the
//     operator assigns must follow the time of the record, and no call may read their bounds.
//   - Without an aggregate, an infinite time is in one window, which starts and ends there, and a NULL is in none.

// maxWindowValues bounds the values of all rows that hopping windows make of one row.
const maxWindowValues = 1_000_000

// window gives rows the bounds of their windows. No row is late for it.
func (l *lowering) window(n *rel.Node, w *rel.Window, f flow) (flow, error) {
	if w.Session {
		return l.sessionRows(n, w, f), nil
	}
	if w.SizeMs/w.AdvanceMs*int64(len(n.Columns)) > maxWindowValues {
		return f, syntax.Codef("54000", n.Pos, "the windows of one row have more than %d values; select fewer columns", maxWindowValues)
	}
	if repeatsRows := w.AdvanceMs < w.SizeMs; repeatsRows {
		f.unique = nil
		if f.deferred { // a burst before a commit must not be multiplied, so the next stage does that
			l.note("window", l.lineage(n))
			f = l.repartition(f, sequence(0, len(f.columns)), l.name("window"), f.partitions)
		}
	}
	f.stream = l.stateless(f, operator.FlatMap(func(r row.Row) (all []row.Row, _ error) {
		if at := r[w.Time]; row.IsInfinite(row.Timestamp, at) {
			all = append(all, append(slices.Clip(r), at, at))
		} else if at.Set {
			for start := range batch.WindowStarts(w, r[w.Time].Int()) {
				all = append(all, slices.Concat(r, row.Row{row.FromInt(start), row.FromInt(max(start, start+w.SizeMs))}))
			}
		}
		return all, nil
	}))
	return f, nil
}

// windowGroups is an Aggregate whose GROUP BY has a bound of a window over event time.
type windowGroups struct {
	aggregation  // its inputs start with the bounds, and its outputs are those of the node
	node         *rel.Node
	bounds, keys int // the columns of GROUP BY: those of the window, and the others
	ksql         bool
	combinable   bool // its calls and its input allow an operator.Combiner

	// window is set if the operator assigns rows to windows itself, after they are repartitioned. It then has both bounds.
	window  *rel.Window
	time    eventTime // of the rows with their bounds
	graceMs int64
}

// timedAggregate lowers an Aggregate whose state the watermark can delete.
func (l *lowering) timedAggregate(written *rel.Node) (f flow, ok bool, err error) {
	n := overWindow(written)
	op := n.Op.(*rel.Aggregate)
	input := n.Inputs[0]
	g := windowGroups{node: written, ksql: op.KSQL}
	start := len(input.Columns) - 2 // the column of window_start, if the input is a Window
	bounds := []int{start, start + 1}
	clause := &rel.Window{} // g.window, but never nil
	w, readsWindow := input.Op.(*rel.Window)
	if readsWindow && slices.ContainsFunc(op.GroupBy, func(c int) bool { return c >= start }) {
		g.window = w
		clause = w
		input = input.Inputs[0] // the Window itself is not lowered
	}
	if f, err = l.lower(input); err != nil {
		return f, false, err
	}
	g.time = l.eventTime(input)
	switch at := g.time.windowAmong(op.GroupBy); {
	case clause.Session:
		ok = g.time.exact(clause.Time) && groupsBySession(n, clause)
	case g.window != nil:
		g.time = g.time.windowed(clause, start)
		ok = g.time.columns[start].window
	case at >= 0:
		bounds = op.GroupBy[at : at+1]
		ok = true
	}
	var declared bool
	g.graceMs, declared = g.time.grace(clause.GraceMs)
	// An aggregate without windows is not refused here, since it may read final results.
	lacksGrace := ok && !declared
	lacksEventTime := !ok && g.window != nil
	if l.final() && (lacksGrace || lacksEventTime) {
		return f, false, notFinal(n.Pos)
	}
	if !ok {
		return f, false, nil
	}
	if err := l.groupByWindow(&g, n, bounds); err != nil {
		return f, false, err
	}
	paneSuffices := g.window == nil || (g.time.exact(g.window.Time) && !readsBounds(n))
	g.combinable = l.query.Layout >= appendingLayout && paneSuffices && l.combines(n, op) && l.settles(written.Inputs[0])
	l.note("window", g.graceMs, l.final(), g.window != nil)
	f = f.leaving(f.stage.root().mixed)
	l.at(n)
	if clause.Session {
		f = l.sessionAggregate(g, f)
	} else {
		f = l.windowAggregate(g, f)
	}
	l.finalized = l.final()
	f.stage.root().timed = true
	return f, true, nil
}

// readsBounds reports whether a call of an Aggregate reads the bounds that its input, a Window, adds.
func readsBounds(n *rel.Node) bool {
	read := rel.ColumnsRead(&rel.Node{Op: &rel.Aggregate{Calls: n.Op.(*rel.Aggregate).Calls}, Inputs: n.Inputs})
	return slices.ContainsFunc(read, func(c int) bool { return c >= len(n.Inputs[0].Columns)-2 })
}

func notFinal(at syntax.Pos) error {
	return unsupported(at, "EMIT FINAL needs an aggregate by windows over a stream's event time, with a grace period; "+
		"declare WATERMARK FOR on the time column, or leave EMIT FINAL out")
}

// overWindow returns n without a Project that only selects columns of a Window.
func overWindow(n *rel.Node) *rel.Node {
	project, ok := n.Inputs[0].Op.(*rel.Project)
	if !ok {
		return n
	}
	below := n.Inputs[0].Inputs
	from := copiedColumns(project)
	_, readsWindow := below[0].Op.(*rel.Window)
	if computes := slices.Contains(from, -1); computes || !readsWindow {
		return n
	}
	return rel.MapColumns(n, below, func(column int) int { return from[column] })
}

// groupByWindow compiles n with the bounds first in GROUP BY.
func (l *lowering) groupByWindow(g *windowGroups, n *rel.Node, bounds []int) (err error) {
	op := *n.Op.(*rel.Aggregate)
	reordered := *n
	written := op.GroupBy
	keys := slices.DeleteFunc(slices.Clone(written), func(c int) bool { return slices.Contains(bounds, c) })
	op.GroupBy = slices.Concat(bounds, keys)
	g.bounds = len(bounds)
	g.keys = len(keys)
	reordered.Columns = append(pick(n.Inputs[0].Columns, op.GroupBy), n.Columns[len(written):]...)
	if g.aggregation, err = l.aggregation(&reordered, &op); err != nil {
		return err
	}
	g.outputs = append(setsOf(written).through(op.GroupBy).first(), g.outputs[len(op.GroupBy):]...)
	return nil
}

// windowAggregate adds the operator.Windowed for tumbling or hopping windows.
func (l *lowering) windowAggregate(g windowGroups, f flow) flow {
	name := l.name("window")
	first := g.time.columns[g.inputs[0]] // the lag of the first bound
	metered := l.metered()
	template := operator.Windowed{OpenMs: first.maxMs + 1 + g.graceMs, Final: l.final(), Window: g.window}
	template.RecordTime = g.window != nil && g.time.exact(g.window.Time)
	columns, leading := g.operatorInputs(template.RecordTime)
	if l.ksql && g.keys > 1 {
		f.by = nil // as in the planner of 0.2.0: in the task of an outer join, windows would close later
	}
	input := l.narrow(f, columns)
	keys := sequence(leading, g.keys)
	changesTasks := input.partitions > 1 && !input.by.within(keys)
	combined := g.combinable && changesTasks
	key := operator.NewKey(append(make([]row.Column, g.bounds), pick(input.columns, keys)...), sequence(0, g.bounds+g.keys))
	key.Bounds = g.bounds
	aggregate := func() *operator.Aggregate {
		return &operator.Aggregate{
			Key: key, Accumulator: operator.NewAccumulator(g.calls, false, g.tooLarge), Metered: metered, Outputs: g.outputs,
			Upserts: l.upserted == g.node, Canonical: g.ksql, Combined: combined,
		}
	}
	if combined {
		input = l.combined(input, keys, name, aggregate, &operator.Panes{Window: g.window, OpenMs: template.OpenMs})
	} else {
		input = l.groupInput(input, keys, g.ksql, name)
	}
	f = input
	if g.window != nil {
		f = withBounds(f, sequence(leading, len(columns)-leading))
	}
	f = g.results(f)
	onlyListsGroups := len(g.calls) == 0 && !l.ksql // ksqlDB emits a result for each input, even an equal one
	f.appendOnly = l.final() || l.upserted == g.node || onlyListsGroups
	f.deferred = l.defers && !f.appendOnly
	s := l.windowStore(g, name, &template)
	if template.Retained {
		l.keepGroups(g.node, s, aggregate(), g.aggregation)
	}
	var delayMs int64
	if l.final() { // the timer emits results, whose times go back to the window's earliest record
		delayMs = template.OpenMs - first.minMs
	}
	f.stream = l.stateful(input, name, s, func() operator.Operator {
		w := template
		w.Aggregate = aggregate()
		if f.deferred {
			w.Batched = &operator.Batched{Grouped: w.Aggregate, Key: key, Defer: true}
		}
		return &w
	}, l.timers(name, delayMs))
	l.times[g.node] = g.resultTime()
	return f
}

// operatorInputs returns the columns that an operator.Windowed gets, and how many of them precede the keys: one for a bound
// or for the time, or none if it assigns windows by the time of the record.
func (g windowGroups) operatorInputs(recordTime bool) (columns []int, leading int) {
	switch {
	case recordTime:
		return g.inputs[2:], 0
	case g.window != nil:
		return append([]int{g.window.Time}, g.inputs[2:]...), 1
	}
	return g.inputs, 1
}

// resultTime returns the event time of the results. Each has the time of a row of its group, so the columns of GROUP BY
// keep their lags.
func (g windowGroups) resultTime() eventTime {
	out := g.time.combinedWith(g.time)
	for i, at := range g.outputs[:len(g.outputs)-len(g.calls)] {
		if c, ok := g.time.columns[g.inputs[at]]; ok {
			c.latestOf = 0
			out.columns[i] = c
		}
	}
	return out
}

// withBounds returns a flow, but for its stream, with two columns for the bounds of a window, and then some columns of f.
func withBounds(f flow, columns []int) flow {
	return f.through(append(make([]row.Column, 2), pick(f.columns, columns)...), append([]int{-1, -1}, columns...))
}

// results returns the flow of the node, but for its stream, given that of the aggregation's inputs.
func (g windowGroups) results(f flow) flow {
	groups := g.outputs[:len(g.outputs)-len(g.calls)]
	f.unique = setsOf(sequence(g.bounds, g.keys))
	f.unique = append(f.unique, sequence(0, g.bounds)) // either bound identifies the window
	f.bound = ""
	return f.through(g.node.Columns, groups)
}

// windowStore declares the store of an operator.Windowed. That of ksqlDB's WINDOW clause retains closed windows for pull queries.
func (l *lowering) windowStore(g windowGroups, name string, op *operator.Windowed) store {
	w := g.window
	keptMs := op.OpenMs - g.time.columns[g.inputs[0]].minMs
	isWindowClause := w != nil && w.OffsetMs == 0 && l.query.Statement != nil && l.query.Statement.WindowStart >= 0
	if !isWindowClause {
		return l.store(name, "the groups of open windows", boundByTime(keptMs))
	}
	op.Since1970 = true
	windows := topology.Hopping(span(w.SizeMs), span(w.AdvanceMs)).Grace(span(op.OpenMs - w.SizeMs))
	if w.RetentionMs != nil {
		windows = windows.Retention(span(max(*w.RetentionMs, op.OpenMs)))
	}
	servesPulls := !op.Final && !l.transient // with EMIT FINAL, the store has results that the topic does not have yet
	fitsWindowStore := op.OpenMs >= w.SizeMs && op.OpenMs <= maxSpanMs
	op.Retained = servesPulls && fitsWindowStore
	if !op.Retained {
		return l.store(name, "the groups of open windows", boundByTime(keptMs))
	}
	s := l.store(name, "the groups of retained windows", boundByTime(windows.Kept().Milliseconds()))
	s.windows = &windows
	l.note("retained", windows.Kept())
	return s
}
