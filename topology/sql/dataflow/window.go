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
	if w.AdvanceMs < w.SizeMs {
		if f.unique = nil; f.deferred {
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
	op, input := n.Op.(*rel.Aggregate), n.Inputs[0]
	g, start := windowGroups{node: written, ksql: op.KSQL}, len(input.Columns)-2
	bounds, clause := []int{start, start + 1}, &rel.Window{}
	if w, direct := input.Op.(*rel.Window); direct && slices.ContainsFunc(op.GroupBy, func(c int) bool { return c >= start }) {
		g.window, clause, input = w, w, input.Inputs[0]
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
		bounds, ok = op.GroupBy[at:at+1], true
	}
	var declared bool
	if g.graceMs, declared = g.time.grace(clause.GraceMs); l.final() && (ok && !declared || !ok && g.window != nil) {
		return f, false, notFinal(n.Pos)
	}
	if !ok {
		return f, false, nil
	}
	if err := l.groupByWindow(&g, n, bounds); err != nil {
		return f, false, err
	}
	g.combinable = l.query.Layout >= appendingLayout && l.combines(n, op) && l.settles(written.Inputs[0]) &&
		(g.window == nil || g.time.exact(g.window.Time) && !readsBounds(n))
	l.note("window", g.graceMs, l.final(), g.window != nil)
	f = f.leaving(f.stage.root().mixed)
	if l.at(n); clause.Session {
		f = l.sessionAggregate(g, f)
	} else {
		f = l.windowAggregate(g, f)
	}
	l.finalized, f.stage.root().timed = l.final(), true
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
	below, from := n.Inputs[0].Inputs, copiedColumns(project)
	if _, ok := below[0].Op.(*rel.Window); !ok || slices.Contains(from, -1) {
		return n
	}
	return rel.MapColumns(n, below, func(column int) int { return from[column] })
}

// groupByWindow compiles n with the bounds first in GROUP BY.
func (l *lowering) groupByWindow(g *windowGroups, n *rel.Node, bounds []int) (err error) {
	op, reordered := *n.Op.(*rel.Aggregate), *n
	written := op.GroupBy
	keys := slices.DeleteFunc(slices.Clone(written), func(c int) bool { return slices.Contains(bounds, c) })
	op.GroupBy, g.bounds, g.keys = slices.Concat(bounds, keys), len(bounds), len(keys)
	reordered.Columns = append(pick(n.Inputs[0].Columns, op.GroupBy), n.Columns[len(written):]...)
	if g.aggregation, err = l.aggregation(&reordered, &op); err != nil {
		return err
	}
	g.outputs = append(setsOf(written).through(op.GroupBy).first(), g.outputs[len(op.GroupBy):]...)
	return nil
}

func (l *lowering) windowAggregate(g windowGroups, f flow) flow {
	name, first, metered := l.name("window"), g.time.columns[g.inputs[0]], l.metered()
	template := operator.Windowed{OpenMs: first.maxMs + 1 + g.graceMs, Final: l.final(), Window: g.window}
	columns, leading := g.inputs, 1
	if template.RecordTime = g.window != nil && g.time.exact(g.window.Time); template.RecordTime {
		columns, leading = g.inputs[2:], 0
	} else if g.window != nil {
		columns = append([]int{g.window.Time}, g.inputs[2:]...)
	}
	if l.ksql && g.keys > 1 {
		f.by = nil // as in the old planner: in the task of an outer join, windows would close later
	}
	input, keys := l.narrow(f, columns), sequence(leading, g.keys)
	combined := g.combinable && input.partitions > 1 && !input.by.within(keys)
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
	if f = input; g.window != nil {
		f = withBounds(f, sequence(leading, len(columns)-leading))
	}
	f = g.results(f)
	f.appendOnly = l.final() || l.upserted == g.node || len(g.calls) == 0 && !l.ksql
	f.deferred = l.defers && !f.appendOnly
	s := l.windowStore(g, name, &template)
	if template.Retained {
		l.keepGroups(g.node, s, aggregate(), g.aggregation)
	}
	var delayMs int64
	if l.final() {
		delayMs = template.OpenMs - first.minMs
	}
	f.stream = l.stateful(input, name, s, func() operator.Operator {
		w := template
		if w.Aggregate = aggregate(); f.deferred {
			w.Batched = &operator.Batched{Grouped: w.Aggregate, Key: key, Defer: true}
		}
		return &w
	}, l.timers(name, delayMs))
	out := g.time.with(g.time)
	for i, at := range g.outputs[:len(g.outputs)-len(g.calls)] {
		if c, ok := g.time.columns[g.inputs[at]]; ok {
			c.latestOf = 0
			out.columns[i] = c
		}
	}
	l.times[g.node] = out
	return f
}

// withBounds returns a flow, but for its stream, with two columns for the bounds of a window, and then some columns of f.
func withBounds(f flow, columns []int) flow {
	return f.through(append(make([]row.Column, 2), pick(f.columns, columns)...), append([]int{-1, -1}, columns...))
}

// results returns the flow of the node, but for its stream, given that of the aggregation's inputs.
func (g windowGroups) results(f flow) flow {
	groups := g.outputs[:len(g.outputs)-len(g.calls)]
	f.unique = setsOf(sequence(g.bounds, g.keys))
	f.unique, f.bound = append(f.unique, sequence(0, g.bounds)), "" // either bound identifies the window
	return f.through(g.node.Columns, groups)
}

// windowStore declares the store of an operator.Windowed. That of ksqlDB's WINDOW clause retains closed windows for pull queries.
func (l *lowering) windowStore(g windowGroups, name string, op *operator.Windowed) store {
	w, keptMs := g.window, op.OpenMs-g.time.columns[g.inputs[0]].minMs
	if w == nil || l.query.Statement == nil || l.query.Statement.WindowStart < 0 || w.OffsetMs != 0 {
		return l.store(name, "the groups of open windows", boundByTime(keptMs))
	}
	op.Since1970 = true
	windows := topology.Hopping(span(w.SizeMs), span(w.AdvanceMs)).Grace(span(op.OpenMs - w.SizeMs))
	if w.RetentionMs != nil {
		windows = windows.Retention(span(max(*w.RetentionMs, op.OpenMs)))
	}
	if op.Retained = !op.Final && !l.transient && op.OpenMs >= w.SizeMs && op.OpenMs <= maxSpanMs; !op.Retained {
		return l.store(name, "the groups of open windows", boundByTime(keptMs))
	}
	s := l.store(name, "the groups of retained windows", boundByTime(windows.Kept().Milliseconds()))
	s.windows = &windows
	l.note("retained", windows.Kept())
	return s
}
