package dataflow

import (
	"slices"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// narrow returns some columns of a flow.
func (l *lowering) narrow(f flow, columns []int) flow {
	if slices.Equal(columns, sequence(0, len(f.columns))) {
		return f
	}
	if n := len(columns); f.appendOnly && slices.Equal(columns, sequence(0, n)) {
		f.stream = topology.MapValues(f.stream, func(r row.Row) row.Row { return r[:n:n] })
	} else {
		f.stream = l.mapRows(f, operator.Pick(columns, row.Value{}))
	}
	return f.through(pick(f.columns, columns), columns)
}

// mapRows applies a Projection, which must be deterministic if rows are retracted.
func (l *lowering) mapRows(f flow, p operator.Projection) stream {
	if !f.appendOnly {
		return l.process(f, processor{}, p.Operator)
	}
	return topology.TryMapValuesPerTask(f.stream, func() func(row.Row) (row.Row, error) {
		if l.reusesRows {
			return p.ReusingMap()
		}
		return p.Map
	})
}

// needsMemo reports whether a node could not compute again what it has to retract.
func (l *lowering) needsMemo(n *rel.Node, f flow) bool {
	return !f.appendOnly && l.volatile(n) != nil
}

func (l *lowering) memo(n *rel.Node, f flow, m operator.FlatMap) stream {
	name := l.name("volatile")
	l.note(name, l.lineage(n), l.lineage(n.Inputs[0]))
	s := l.store(name, "the results of volatile expressions for each row", f.bound)
	return l.stateful(f, name, s, func() operator.Operator { return &operator.Memo{Map: m, Width: len(n.Columns)} })
}

func (l *lowering) project(n *rel.Node, op *rel.Project, f flow) (flow, error) {
	builders := l.builders
	exprs, err := l.compiler.Exprs(op.Exprs)
	if err != nil {
		return f, err
	}
	from := copiedColumns(op)
	mayBuild := min((l.builders-builders)*expr.MaxResultBytes, expr.MaxRowBytes)
	l.projectedBytes += int64(mayBuild)
	p := operator.Select(exprs, l.metered())
	if m := operator.Map(p.Map); l.needsMemo(n, f) {
		f.stream = l.memo(n, f, m.Rows)
	} else if mayBuild > 0 && l.projectedBytes > operator.MaxChangeBytes/2 { // few queries can build that much, and need to count
		f.stream = l.stateless(f, m.Holding(from))
	} else if !slices.Equal(from, sequence(0, len(f.columns))) {
		f.stream = l.mapRows(f, p)
	}
	if f = f.through(n.Columns, from); f.by == nil {
		f.by = l.recomputedKey(n)
	}
	return f, nil
}

// recomputedKey finds the columns of a Project that compute the values again by which the join below it is partitioned, or nil.
func (l *lowering) recomputedKey(n *rel.Node) columnSets {
	base, above := selected(n)
	op, joins := base.Op.(*rel.Join)
	if !l.ksql || !joins || op.Kind != rel.Inner && op.Kind != rel.Left ||
		slices.ContainsFunc(above, func(n *rel.Node) bool { return l.volatile(n) != nil }) {
		return nil
	}
	var from []int
	for _, column := range l.lineage(n).columns {
		from = append(from, slices.Index(l.lineage(base).columns, column))
	}
	return l.flows[base].by.through(from)
}

// copiedColumns returns for each output the input column that it copies, or -1.
func copiedColumns(op *rel.Project) []int {
	from := slices.Repeat([]int{-1}, len(op.Exprs))
	for i, e := range op.Exprs {
		if ref, ok := e.(*rel.Ref); ok {
			from[i] = ref.Column
		}
	}
	return from
}

func (l *lowering) filter(n *rel.Node, op *rel.Filter, f flow) (flow, error) {
	if l.view && l.compiler.Scope.ReadsClock(op.Condition) {
		return f, unsupported(op.Condition.Position(), "a view cannot follow this use of the clock; write column > now() - INTERVAL '…'")
	}
	condition, err := l.compiler.Expr(op.Condition)
	if err != nil {
		return f, err
	}
	switch m := operator.Filter(condition, l.metered()); {
	case l.needsMemo(n, f):
		f.stream = l.memo(n, f, m.Rows)
	case f.appendOnly && !l.metered():
		f.stream = f.stream.Filter(func(_ source.Key, r row.Row) bool {
			l.poll() // joins of streams may multiply rows that get no further
			return condition.Eval(r).True()
		})
	default:
		f.stream = l.stateless(f, m)
	}
	return f, nil
}

func (l *lowering) unnest(n *rel.Node, op *rel.Unnest, f flow) (_ flow, err error) {
	sets := make([]expr.Set, len(op.Calls))
	for i, call := range op.Calls {
		if sets[i], err = l.compiler.Set(call); err != nil {
			return f, err
		}
	}
	if f.unique = nil; f.deferred {
		f = l.repartition(f, sequence(0, len(f.columns)), l.name("unnest"), f.partitions)
	}
	if m := operator.Unnest(sets, len(n.Columns), op.Ordinality, op.Outer); l.needsMemo(n, f) {
		f.stream = l.memo(n, f, m)
	} else {
		f.stream = l.stateless(f, m)
	}
	f.columns = n.Columns
	return f, nil
}

func (l *lowering) union(n *rel.Node, in []flow) flow {
	out, all := in[0], sequence(0, len(n.Columns))
	for _, f := range in[1:] {
		for _, pair := range [...][2]*flow{{&out, &f}, {&f, &out}} {
			if earlier := pair[0]; earlier.stage.feeds(pair[1].stage) || earlier.stage.root().timed {
				l.note("union", l.lineage(n))
				*earlier = l.repartition(*earlier, all, l.name("union"), earlier.partitions)
			}
		}
		out.stage.merge(f.stage)
		out.stage.root().mixed = true
		if !out.by.within(nil) || !f.by.within(nil) {
			out.by = nil
		}
		out.stream, out.partitions, out.unique = out.stream.Merge(f.stream), max(out.partitions, f.partitions), nil
		out.appendOnly, out.deferred, out.bound = out.appendOnly && f.appendOnly, out.deferred || f.deferred, boundOfBoth(out.bound, f.bound)
	}
	return out
}
