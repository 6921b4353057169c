package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// anyComparison is x op ANY (subquery), or its negation. x op ALL (…) is the negation of ANY with the opposite comparison.
type anyComparison struct {
	x        syntax.Expr
	op       string
	subquery *rel.Subplan
	negated  bool
}

func anyOf(e syntax.Expr) (a anyComparison, ok bool) {
	q, ok := e.(*syntax.Quantified)
	if !ok {
		return a, false
	}
	s, ok := q.Array.(*rel.Subplan)
	if a = (anyComparison{q.X, q.Op, s, q.All}); q.All {
		a.op = opposite[q.Op]
	}
	return a, ok && s.Kind == syntax.ArraySubquery && opposite[a.op] != "" && (width(s.Root) == 1 || a.op == "=")
}

// operands returns n with a column to compare with each column of the subquery, and references to those.
func (r *rewriter) operands(n *rel.Node, q anyComparison) (*rel.Node, []syntax.Expr) {
	values := []syntax.Expr{q.x}
	if fields, ok := q.x.(*syntax.Construct); ok && width(q.subquery.Root) > 1 {
		values = slices.Clone(fields.Parts)
	} else if width(q.subquery.Root) > 1 {
		values = mapped(r.typeOf(q.x).Fields, func(f row.Column) syntax.Expr {
			return &syntax.Field{Pos: q.x.Position(), X: q.x, Name: syntax.Name{Text: f.Name, Quoted: true}}
		})
	}
	n, at := r.computed(n, values...)
	return n, refs(n, at)
}

func same(e syntax.Expr) syntax.Expr { return e }

// where returns the subquery's rows for which test is true of the comparison with values.
func (q anyComparison) where(values []syntax.Expr, test func(comparison syntax.Expr) syntax.Expr) *rel.Subplan {
	s := *q.subquery
	var pairs []syntax.Expr
	for i, v := range values {
		pairs = append(pairs, binary(passed(&s, v), q.op, ref(s.Root, i)))
	}
	s.Root = filter(s.Root, test(rel.And(pairs...)))
	return &s
}

// passed adds a column of the enclosing query to the arguments of s, and returns what reads it there.
func passed(s *rel.Subplan, column syntax.Expr) syntax.Expr {
	s.Args = append(slices.Clip(s.Args), column)
	return &rel.Outer{Pos: column.Position(), Arg: len(s.Args) - 1, Type: column.(*rel.Ref).Type}
}

// undecided returns a subquery that has a row if the comparison with some row is NULL.
func (r *rewriter) undecided(q anyComparison, values []syntax.Expr) *rel.Subplan {
	if len(values) > 1 {
		return q.where(values, isNull)
	}
	s := *q.subquery
	nulls := distinct(r.computed(s.Root, isNull(ref(s.Root, 0))))
	s.Root = filter(nulls, binary(ref(nulls, 0), "OR", isNull(passed(&s, values[0]))))
	return &s
}

// quantified returns the value of the comparison: true if it is for some row, else NULL if it is for some row, else false.
func (x *extender) quantified(q anyComparison) syntax.Expr {
	q.x = x.withoutSubqueries(q.x)
	var values []syntax.Expr
	x.node, values = x.operands(x.node, q)
	s, at := q.subquery, q.subquery.Pos
	var unknown syntax.Expr
	if len(values) > 1 {
		unknown = x.exists(q.where(values, isNull))
	} else {
		hasNull := x.aggregated(s, "BOOL_OR", isNull(ref(s.Root, 0))) // NULL without rows
		unknown = binary(hasNull, "OR", binary(isNull(values[0]), "AND", not(isNull(hasNull))))
	}
	return &syntax.Case{Pos: at, Else: boolean(at, q.negated), Whens: []syntax.When{
		{If: x.satisfied(q, values), Then: boolean(at, !q.negated)},
		{If: unknown, Then: &syntax.Literal{Pos: at}},
	}}
}

// satisfied returns an expression that is true if the comparison is true for some row. The extreme value decides about an order.
func (x *extender) satisfied(q anyComparison, values []syntax.Expr) syntax.Expr {
	extreme, column := "MAX", ref(q.subquery.Root, 0)
	if q.op[0] == '>' {
		extreme = "MIN"
	}
	if _, err := x.compiler.Aggregate(call(q.subquery.Pos, extreme, column)); err != nil || q.op == "=" || q.op == "<>" {
		return x.exists(q.where(values, same))
	}
	return binary(values[0], q.op, x.aggregated(q.subquery, extreme, column))
}

// aggregated returns an aggregate over the rows of s, whose result has the type of its argument.
func (x *extender) aggregated(s *rel.Subplan, function string, argument syntax.Expr) syntax.Expr {
	op := &rel.Aggregate{Calls: []*syntax.Call{call(s.Pos, function, argument)}}
	return x.scalar(edited(s, func(c *rel.Subplan) { c.Root = above(s.Root, op, []row.Column{{Type: x.typeOf(argument)}}) }))
}
