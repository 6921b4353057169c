package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// x op ANY (subquery) is true if the comparison is true for some row, else NULL if it is NULL for some row, else false.
// Where a dataflow needs that value, and not only the rows for which it is true, each of the two questions becomes a
// subquery with one value, which is joined as a column (subqueries.go). For s.b > ANY (SELECT b FROM u):
//
//	Project s.b > ANY subquery()         Project CASE WHEN s.b > min THEN TRUE
//	  Subquery                                        WHEN has_null OR s.b IS NULL AND has_null IS NOT NULL THEN NULL
//	    Scan u: b                                     ELSE FALSE END
//	  Scan s                         →     Join left
//	                                         Join left
//	                                           Scan s
//	                                           Aggregate BOOL_OR(u.b IS NULL) AS has_null
//	                                             Scan u: b
//	                                         Aggregate MIN(u.b) AS min
//	                                           Scan u: b
//
// If u has 3 and NULL, that is true for 5 and NULL for 2. If u is empty, has_null is NULL, and the result is false even
// for NULL.
//
// Special cases:
//   - ALL is the negation of ANY with the opposite comparison, so TRUE and FALSE swap places.
//   - For <, <=, > and >=, the least or greatest value decides, so the join has one row instead of all. = and <>, and
//     types without MIN and MAX, use EXISTS.
//   - With several columns, NULL in one does not make the comparison NULL: (1, NULL) = (2, 3) is false. So EXISTS looks
//     for a row whose comparison is NULL. Only = is supported then.

// anyComparison is x op ANY (subquery), or its negation. x op ALL (…) is the negation of ANY with the opposite comparison.
type anyComparison struct {
	x        syntax.Expr
	op       string
	subquery *rel.Subplan
	negated  bool
}

// anyOf recognizes ANY or ALL with a comparison and a subquery. Those with an array, or with an operator such as LIKE,
// are not its cases.
func anyOf(e syntax.Expr) (a anyComparison, ok bool) {
	q, ok := e.(*syntax.Quantified)
	if !ok {
		return a, false
	}
	s, isSubquery := q.Array.(*rel.Subplan)
	a = anyComparison{x: q.X, op: q.Op, subquery: s, negated: q.All}
	if q.All {
		a.op = opposite[q.Op]
	}
	if !isSubquery || s.Kind != syntax.ArraySubquery {
		return a, false
	}
	isComparison := opposite[a.op] != ""
	comparesColumnwise := width(s.Root) == 1 || a.op == "=" // rows are equal if all their columns are; no order works so
	return a, isComparison && comparesColumnwise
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

// isSatisfied is the test for anyComparison.where that keeps the rows whose comparison is true.
func isSatisfied(e syntax.Expr) syntax.Expr { return e }

// where returns the subquery's rows for which test is true of the comparison with values.
func (q anyComparison) where(values []syntax.Expr, test func(comparison syntax.Expr) syntax.Expr) *rel.Subplan {
	s := *q.subquery
	var pairs []syntax.Expr
	for i, v := range values {
		pairs = append(pairs, binary(addArgument(&s, v), q.op, ref(s.Root, i)))
	}
	s.Root = filter(s.Root, test(rel.And(pairs...)))
	return &s
}

// addArgument adds a column of the enclosing query to the arguments of s, and returns what reads it there.
func addArgument(s *rel.Subplan, column syntax.Expr) syntax.Expr {
	s.Args = append(slices.Clip(s.Args), column)
	return &rel.Outer{Pos: column.Position(), Arg: len(s.Args) - 1, Type: column.(*rel.Ref).Type}
}

// nullComparisons returns a subquery that has a row if the comparison with some row is NULL.
func (r *rewriter) nullComparisons(q anyComparison, values []syntax.Expr) *rel.Subplan {
	if len(values) > 1 {
		return q.where(values, isNull)
	}
	s := *q.subquery
	// At most two rows remain, TRUE and FALSE. Any of them counts if the outer value is NULL.
	nulls := distinct(r.computed(s.Root, isNull(ref(s.Root, 0))))
	s.Root = filter(nulls, binary(ref(nulls, 0), "OR", isNull(addArgument(&s, values[0]))))
	return &s
}

// quantified returns the value of the comparison: true if it is for some row, else NULL if it is for some row, else false.
func (x *valueJoiner) quantified(q anyComparison) syntax.Expr {
	q.x = x.withoutSubqueries(q.x)
	var values []syntax.Expr
	x.node, values = x.operands(x.node, q)
	s := q.subquery
	at := q.subquery.Pos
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
func (x *valueJoiner) satisfied(q anyComparison, values []syntax.Expr) syntax.Expr {
	extreme := "MAX"
	column := ref(q.subquery.Root, 0)
	if q.op[0] == '>' {
		extreme = "MIN"
	}
	_, err := x.compiler.Aggregate(call(q.subquery.Pos, extreme, column))
	hasExtreme := err == nil
	isOrder := q.op != "=" && q.op != "<>"
	if !hasExtreme || !isOrder {
		return x.exists(q.where(values, isSatisfied))
	}
	return binary(values[0], q.op, x.aggregated(q.subquery, extreme, column))
}

// aggregated returns an aggregate over the rows of s, whose result has the type of its argument.
func (x *valueJoiner) aggregated(s *rel.Subplan, function string, argument syntax.Expr) syntax.Expr {
	op := &rel.Aggregate{Calls: []*syntax.Call{call(s.Pos, function, argument)}}
	return x.scalar(edited(s, func(c *rel.Subplan) { c.Root = above(s.Root, op, []row.Column{{Type: x.typeOf(argument)}}) }))
}
