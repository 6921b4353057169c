package bind

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// signature describes a window function that is no aggregate.
type signature struct {
	least, most int      // arguments
	count       int      // the argument, from 1, that is a number of rows; 0: none
	result      row.Kind // row.Unknown: the type of the first argument
	form        string
}

var windowFunctions = map[string]*signature{
	"ROW_NUMBER":   {result: row.BigInt},
	"RANK":         {result: row.BigInt},
	"DENSE_RANK":   {result: row.BigInt},
	"PERCENT_RANK": {result: row.Double},
	"CUME_DIST":    {result: row.Double},
	"NTILE":        {least: 1, most: 1, count: 1, result: row.Int, form: "buckets"},
	"LAG":          {least: 1, most: 3, count: 2, form: "x [, offset [, default]]"},
	"LEAD":         {least: 1, most: 3, count: 2, form: "x [, offset [, default]]"},
	"FIRST_VALUE":  {least: 1, most: 1, form: "x"},
	"LAST_VALUE":   {least: 1, most: 1, form: "x"},
	"NTH_VALUE":    {least: 2, most: 2, count: 2, form: "x, n"},
}

func (b *binder) windowFunction(e *syntax.Call, s *scope) syntax.Expr {
	if !s.clause.windows {
		return b.refuse(windowingError, e.Pos, "a window function cannot stand in %s; compute it in a subquery", s.clause.name)
	}
	e = b.resolveCall(e, s, clause{name: "the arguments of a window function", aggregates: true})
	var t row.Type
	switch f := windowFunctions[e.Name.Text]; {
	case e.Distinct || len(e.OrderBy) > 0:
		return b.refuse(featureNotSupported, e.Pos,
			"a window function takes neither DISTINCT nor an ORDER BY of its arguments; use GROUP BY")
	case f != nil:
		t = b.windowArguments(e, f)
	case b.exprScope().IsAggregate(e.Name.Text):
		t = b.aggregateType(e)
	default:
		return b.refuse(wrongObjectType, e.Pos, "OVER is for window functions and aggregates, and %s is neither%s", e.Name.Text,
			syntax.DidYouMean(e.Name.Text, slices.Sorted(maps.Keys(windowFunctions))))
	}
	if e.Over.Frame.Unit == "GROUPS" && len(e.Over.OrderBy) == 0 {
		return b.refuse(windowingError, e.Pos, "a frame of GROUPS needs an ORDER BY")
	}
	for _, bound := range []*syntax.Bound{&e.Over.Frame.Start, &e.Over.Frame.End} {
		if bound.Offset != nil {
			bound.Offset = b.frameOffset(bound.Offset, e.Over)
		}
	}
	return b.pend(e, windowCall, s, row.Column{Type: t})
}

// windowArguments casts the arguments of e in place, and returns the type of its result.
func (b *binder) windowArguments(e *syntax.Call, f *signature) row.Type {
	if len(e.Args) < f.least || len(e.Args) > f.most {
		b.refuse(undefinedFunction, e.Pos, "the number of arguments is wrong; write %s(%s)", e.Name.Text, f.form)
		return row.Type{}
	}
	if e.Filter != nil {
		b.refuse(featureNotSupported, e.Pos, "FILTER belongs to aggregates, and %s is none; leave it out", e.Name.Text)
	}
	if f.count > 0 && f.count <= len(e.Args) {
		if p, ok := e.Args[f.count-1].(*syntax.Parameter); ok {
			b.infer(p, typeInt)
		}
		e.Args[f.count-1] = b.count(undefinedFunction, e.Name.Text, e.Args[f.count-1])
	}
	if f.result != row.Unknown {
		return row.Of(f.result)
	}
	if len(e.Args) < 3 {
		return b.unify(undefinedFunction, e.Name.Text, e.Args[:1])
	}
	values := []syntax.Expr{e.Args[0], e.Args[2]}
	t := b.unify(undefinedFunction, e.Name.Text, values)
	e.Args[0], e.Args[2] = values[0], values[1]
	return t
}

func (b *binder) frameOffset(offset syntax.Expr, over *syntax.Over) syntax.Expr {
	switch {
	case len(variablesIn(offset)) > 0:
		return b.refuse(invalidColumnReference, offset.Position(), "the offset of a frame cannot read columns; write a constant")
	case over.Frame.Unit != "RANGE":
		return b.count(datatypeMismatch, over.Frame.Unit, offset)
	case len(over.OrderBy) != 1:
		return b.refuse(windowingError, offset.Position(), "RANGE with an offset needs exactly one column in ORDER BY")
	}
	order := over.OrderBy[0].Expr
	distance := b.typeOf(order)
	switch {
	case distance.Kind == row.Decimal && b.postgres():
		distance = row.Of(row.Numeric)
	case isNumber(distance):
	case slices.Contains([]row.Kind{row.Date, row.Time, row.Timestamp, row.Interval}, distance.Kind):
		distance = row.Of(row.Interval)
	default:
		return b.refuse(featureNotSupported, offset.Position(),
			"RANGE with an offset needs a number or a time, not %s; write ROWS", distance)
	}
	if b.untyped(offset) {
		offset = b.cast(offset, distance)
	}
	b.typeOf(binary(order, "<", binary(order, "+", offset)))
	return offset
}

// over adds an operator for each combination of PARTITION BY and ORDER BY among window functions.
func (b *binder) over(t *table, pending []*pendingCall) *table {
	windows := map[int][]*pendingCall{}
	for _, p := range pending {
		id := b.id(&syntax.Call{Name: syntax.Name{Text: "OVER"}, Args: p.Over.PartitionBy, OrderBy: p.Over.OrderBy})
		windows[id] = append(windows[id], p)
	}
	for _, id := range slices.Sorted(maps.Keys(windows)) {
		if b.failed() {
			break
		}
		w := windows[id][0].Over
		in, keys := b.extend(t, slices.Concat(w.PartitionBy, mapped(w.OrderBy, func(o syntax.Order) syntax.Expr { return o.Expr }))...)
		op := &rel.Over{PartitionBy: mapped(keys[:len(w.PartitionBy)], in.place)}
		for i, o := range w.OrderBy {
			op.OrderBy = append(op.OrderBy, sortKey(in.place(keys[len(w.PartitionBy)+i]), o))
		}
		for _, p := range windows[id] {
			p.Over = &syntax.Over{Frame: p.Over.Frame}
		}
		n := b.build(windows[id][0].Pos, in)
		calls, columns := n.calls(windows[id])
		op.Calls = calls
		t = n.finish(op, in.columns, columns)
	}
	return t
}
