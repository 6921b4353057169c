package dataflow

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// join is the general join, which stores both inputs and follows the changes of either.
func (l *lowering) join(n *rel.Node, op *rel.Join, left, right flow) (flow, error) {
	if op.Lookup || op.AsOf != nil {
		return left, unsupported(n.Pos, "a look-up needs a stream on its left and a table on its right; write a plain JOIN in a view")
	}
	j := &operator.Join{Kind: op.Kind, Widths: [2]int{len(left.columns), len(right.columns)}}
	out := flow{columns: n.Columns, bound: boundOfBoth(left.bound, right.bound)}
	out.appendOnly = left.appendOnly && right.appendOnly && (op.Kind == rel.Inner || op.Kind == rel.Semi)
	err := l.refuseVolatile(n)
	if err != nil && (!out.appendOnly || l.view && l.compiler.Scope.ReadsClock(op.Condition)) {
		return out, err
	}
	if j.Matches, err = l.residual(op, j.Widths[0]); err != nil {
		return out, err
	}
	var keys [2][]int
	for _, k := range op.Keys {
		keys[0], keys[1], j.NullEqual = append(keys[0], k.Left), append(keys[1], k.Right), append(j.NullEqual, k.NullEqual)
	}
	name := l.name("join")
	l.note(name, l.lineage(n), l.lineage(n.Inputs[1]))
	sides := l.coPartitioned([2]flow{left.leaving(left.stage.root().timed), right.leaving(right.stage.root().timed)}, keys, name)
	sides[0].stage.root().mixed = true
	s := l.store(name, "the rows of both inputs", out.bound)
	j.Counts = j.Matches != nil || s.ttlMs > 0
	var results [2]stream
	for i, suffix := range [...]string{"-left", "-right"} {
		j.Keys[i], s.ttlMs = operator.NewKey(sides[i].columns, keys[i]), l.ttlMs(sides[i].bound)
		if j.Appends[i] = s.ttlMs == 0 && l.appends(n.Inputs[i], sides[i]); j.Appends[i] {
			l.note("appends", name, i)
		}
		results[i] = l.stateful(sides[i], name+suffix, s, func() operator.Operator { return &operator.JoinSide{Join: j, Side: i} })
	}
	out.stream, out.placement = results[0].Merge(results[1]), sides[0].placement
	out.by, out.unique = joinedKeys(op.Kind, sides, keys)
	if op.Kind == rel.Semi || op.Kind == rel.Anti {
		out.bound = left.bound
	}
	return out, nil
}

// appends reports whether a join stores an input as a log. That takes inserts with their event time. Other rows may repeat for ever,
// and then only a tree, which counts duplicates, stays small.
func (l *lowering) appends(input *rel.Node, f flow) bool {
	return l.query.Layout >= appendingLayout && f.appendOnly && slices.ContainsFunc(sequence(0, len(f.columns)), l.eventTime(input).exact)
}

// joinedKeys returns flow.by and flow.unique for the result of a join. The columns of a side that is padded with NULL say nothing.
func joinedKeys(kind rel.JoinKind, sides [2]flow, keys [2][]int) (by, unique columnSets) {
	left, right := sides[0], sides[1]
	shifted := right.through(nil, append(slices.Repeat([]int{-1}, len(left.columns)), sequence(0, len(right.columns))...))
	switch kind {
	case rel.Semi, rel.Anti:
		return left.by, left.unique
	case rel.Inner:
		by = slices.Clone(left.by)
		for i := range min(len(by), len(shifted.by)) {
			by[i] = slices.Concat(by[i], shifted.by[i])
		}
	case rel.Left:
		by = left.by
	case rel.Right:
		by = shifted.by
	default:
		by = left.by.through(nil)
	}
	if (kind == rel.Inner || kind == rel.Left) && right.unique.within(keys[1]) {
		unique = left.unique
	}
	return by, unique
}

// whyInfiniteBounds is for a plan that does not tell whether the bounds of its join were strict.
const whyInfiniteBounds = "a join that release 0.3.0 planned cannot compare two infinite times; DROP its view, and create it again"

// residual compiles what a pair must satisfy beyond equal keys, or returns nil.
func (l *lowering) residual(op *rel.Join, leftWidth int) (matches func(row.Row) bool, err error) {
	if op.Condition != nil {
		condition, err := l.compiler.Expr(op.Condition)
		if err != nil {
			return nil, err
		}
		if matches = func(r row.Row) bool { return condition.Eval(r).True() }; l.metered() {
			matches = func(r row.Row) bool { return condition.Eval(expr.Metered(r)).True() }
		}
	}
	b, rest := op.Bounds, matches
	if b == nil {
		return rest, nil
	}
	rounded, failed, pos := l.query.Plan.Times == expr.RoundedMillis, l.env.Failed, l.query.Plan.Root.Pos
	return func(r row.Row) bool {
		from, to := r[b.Left], r[leftWidth+b.Right]
		ms := to.Int() - from.Int()
		exact := (ms < 0) == (to.Int() < from.Int()) // no overflow
		infinite := ms == 0 && row.IsInfinite(row.Timestamp, from)
		found := from.Set && to.Set && (infinite || exact && b.LowMs <= ms && ms <= b.HighMs) && (rest == nil || rest(r))
		if found && infinite && rounded && failed != nil {
			failed(pos, whyInfiniteBounds)
		}
		return found && (!infinite || !rounded)
	}, nil
}
