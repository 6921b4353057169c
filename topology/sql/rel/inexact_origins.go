package rel

// Some differences from a database do not show in the types of operands. They are found by following an operand through the plan to the
// columns and literals that it is computed from:
//
//	at = fine + interval '1 day'                   the sum has the microseconds of fine, and at has none
//	ORDER BY CASE WHEN paid THEN 'a' ELSE 'B' END  the database sorts these by its default collation

import (
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// origins visits the expressions that a value is computed from, each with its node. A Ref is visited only if it cannot be followed, and
// is then an output column. A Case is visited only by its results. visit returns whether to go on to the operands.
type origins struct {
	visit func(*Node, syntax.Expr) bool
	seen  map[nodeColumn]bool
}

type nodeColumn struct {
	node   *Node
	column int
}

func walkOrigins(n *Node, e syntax.Expr, visit func(*Node, syntax.Expr) bool) {
	origins{visit, map[nodeColumn]bool{}}.expression(n, e)
}

func (o origins) expression(n *Node, e syntax.Expr) {
	syntax.Walk(e, func(e syntax.Expr) bool {
		switch e := e.(type) {
		case *Ref:
			o.input(n, e.Column)
		case *Subplan:
			o.output(e.Root, 0)
		case *syntax.Case:
			for _, w := range e.Whens {
				o.expression(n, w.Then)
			}
			o.expression(n, e.Else)
		default:
			return o.visit(n, e)
		}
		return false
	})
}

func (o origins) input(n *Node, column int) {
	for _, input := range n.Inputs {
		o.output(input, column)
		column -= len(input.Columns)
	}
}

// output ignores a column that n does not have.
func (o origins) output(n *Node, column int) {
	if column < 0 || column >= len(n.Columns) || o.seen[nodeColumn{n, column}] {
		return
	}
	o.seen[nodeColumn{n, column}] = true
	switch op := n.Op.(type) {
	case *Project:
		o.expression(n, op.Exprs[column])
	case *Aggregate:
		if column < len(op.GroupBy) {
			o.input(n, op.GroupBy[column])
		} else {
			o.expression(n, op.Calls[column-len(op.GroupBy)])
		}
	case *Union, *Recursive:
		for _, input := range n.Inputs {
			o.output(input, column)
		}
	case *Filter, *Sort, *Join, *Rank, *Limit, *Window:
		o.input(n, column)
	case *Over:
		if o.input(n, column); column >= len(n.Inputs[0].Columns) {
			o.expression(n, op.Calls[column-len(n.Inputs[0].Columns)])
		}
	case *Unnest:
		o.input(n, column)
		for i := 0; column >= len(n.Inputs[0].Columns) && i < len(op.Calls); i++ {
			o.expression(n, op.Calls[i])
		}
	case *Values:
		for _, r := range op.Exprs {
			o.expression(n, r[column])
		}
		for _, r := range op.Rows {
			o.visit(n, &syntax.Literal{Type: n.Columns[column].Type, Value: r[column]})
		}
	default:
		o.visit(n, &Ref{Column: column, Type: n.Columns[column].Type})
	}
}

// scansType reports whether a source of the plan has a column of some type, even one that is not read.
func scansType(p *Plan, test func(row.Type) bool) (found bool) {
	Walk(p.Root, func(n *Node) bool {
		if scan, ok := n.Op.(*Scan); ok {
			for _, c := range scan.Source.Columns {
				found = found || test(c.Type)
			}
		}
		return !found
	})
	return found
}

// walkComparisons visits the comparisons in the expressions and the join keys of a node.
func walkComparisons(n *Node, visit func(x syntax.Expr, others []syntax.Expr, equality bool)) {
	if join, ok := n.Op.(*Join); ok {
		for _, k := range join.Keys {
			visit(inputRef(n, k.Left), []syntax.Expr{inputRef(n, len(n.Inputs[0].Columns)+k.Right)}, true)
		}
	}
	for _, e := range Expressions(n) {
		syntax.Walk(e, func(e syntax.Expr) bool {
			if x, others, equality := comparedOperands(e); x != nil {
				visit(x, others, equality)
			}
			return true
		})
	}
}

func inputRef(n *Node, column int) *Ref {
	return &Ref{Column: column, Type: InputColumns(n)[column].Type}
}

func comparedOperands(e syntax.Expr) (x syntax.Expr, others []syntax.Expr, equality bool) {
	switch e := e.(type) {
	case *syntax.Binary:
		if i := slices.Index([]string{"=", "<>", "IS DISTINCT FROM", "<", "<=", ">", ">="}, e.Op); i >= 0 {
			return e.X, []syntax.Expr{e.Y}, i < 3
		}
	case *syntax.Quantified:
		return e.X, []syntax.Expr{e.Array}, e.Op == "=" || e.Op == "<>"
	case *syntax.In:
		return e.X, e.List, true
	case *syntax.Between:
		return e.X, []syntax.Expr{e.Low, e.High}, false
	case *syntax.Case:
		for i := 0; e.Operand != nil && i < len(e.Whens); i++ {
			others = append(others, e.Whens[i].If)
		}
		return e.Operand, others, true
	case *syntax.Call:
		if isCall(e, "nullif", 2) {
			return e.Args[0], e.Args[1:], true
		}
	}
	return nil, nil, false
}

// isCall takes names that are separated by spaces.
func isCall(c *syntax.Call, names string, leastArgs int) bool {
	return slices.Contains(strings.Fields(names), strings.ToLower(c.Name.Text)) && len(c.Args) >= leastArgs
}

func literalText(e syntax.Expr) (string, bool) {
	if l, ok := e.(*syntax.Literal); ok && l.Value.Set && l.Type.Kind == row.Varchar {
		return l.Value.Text, true
	}
	return "", false
}

// equateTimes declares the equalities of computed times. A constant is left out, because it is truncated like the other operand.
func (c Compiler) equateTimes(n *Node) {
	walkComparisons(n, func(x syntax.Expr, others []syntax.Expr, equality bool) {
		for _, y := range others {
			if !equality || !readsRow(y) || !readsRow(x) {
				continue
			}
			if t, err := c.Type(y); err == nil && micros.Any(t, micros.IsTime) {
				c.Scope.Equates(c.finestOrigin(n, x), c.finestOrigin(n, y))
			}
		}
	})
}

// compareYears declares the comparisons of a YEAR with the constants that reach it through subqueries and joins.
func (c Compiler) compareYears(n *Node) {
	compare := func(year, other syntax.Expr) {
		t, _ := c.Type(year) // the binder has reported its errors
		if !t.Rules.Is(dbtype.MySQLYear) {
			return
		}
		walkOrigins(n, other, func(_ *Node, e syntax.Expr) bool {
			if readsRow(e) {
				_, isCast := e.(*syntax.Cast)
				return isCast
			}
			_, _ = c.Type(&syntax.Binary{Op: "=", X: &Ref{Type: t}, Y: e}) // only for its call of Scope.Inexact
			return false
		})
	}
	walkComparisons(n, func(x syntax.Expr, others []syntax.Expr, _ bool) {
		for _, y := range others {
			compare(x, y)
			compare(y, x)
		}
	})
}

func readsRow(e syntax.Expr) (found bool) {
	syntax.Walk(e, func(e syntax.Expr) bool {
		_, reads := e.(syntax.Extension)
		found = found || reads
		return !found
	})
	return found
}

var subMillisText = regexp.MustCompile(`(?i)\.\d{3}0*[1-9]|\d *(us|micro)|\.\d+ *(ms|milli)`)

// finestOrigin returns the type of the finest column whose fraction of a second reaches e, or no type. A time that is computed from text,
// from a fraction or by a division counts as a column with microseconds.
func (c Compiler) finestOrigin(n *Node, e syntax.Expr) (finest row.Type) {
	computed, fractional := false, []row.Kind{row.Double, row.Decimal, row.Numeric}
	read := func(t row.Type) {
		if micros.Any(t, micros.IsTime) && !micros.Any(finest, micros.Fine) {
			finest = t
		}
		computed = computed || t.Kind == row.Varchar || t.Kind == row.JSON || slices.Contains(fractional, t.Kind) ||
			t.Nested() && !micros.Any(t, micros.IsTime)
	}
	walkOrigins(n, e, func(_ *Node, e syntax.Expr) bool {
		switch e := e.(type) {
		case *Ref:
			read(e.Type)
		case *Outer:
			read(e.Type)
		case *syntax.Parameter:
			read(c.Parameters[e.Number-1])
		case *syntax.Literal:
			computed = computed || slices.Contains(fractional, e.Type.Kind) || micros.IsTime(e.Type) && e.Value.SubMillis() != 0 ||
				subMillisText.MatchString(e.Value.Text)
		case *syntax.Binary:
			computed = computed || e.Op == "/"
		case *syntax.Cast:
			return !slices.Contains([]row.Kind{row.Date, row.Int, row.BigInt}, e.Type.Kind) && e.Type.RoundTo < 1000
		case *syntax.Call:
			if computed = computed || isCall(e, "avg percentile_cont", 1); isCall(e, "date_trunc", 1) {
				unit, _ := literalText(e.Args[0])
				return calendar.Unit(strings.ToLower(unit)) == "microsecond"
			}
			return !isCall(e, "date_bin date to_date parse_timestamp from_unixtime", 1)
		}
		return true
	})
	if computed && c.Scope.Times == expr.Micros {
		return row.Type{Kind: row.Timestamp, Micros: true}
	}
	return finest
}

// OriginTypes lists the types of the columns that an output column of n is computed from, without those under COLLATE.
func OriginTypes(n *Node, column int) (all []row.Type) {
	origins{func(_ *Node, e syntax.Expr) bool {
		if ref, ok := e.(*Ref); ok {
			all = append(all, ref.Type)
		}
		cast, ok := e.(*syntax.Cast)
		return !ok || !cast.Type.Rules.Is(dbtype.Collate)
	}, map[nodeColumn]bool{}}.output(n, column)
	return all
}

// SortsNullsAsGreatest reports whether a plan has such an order for a value that may be NULL.
func SortsNullsAsGreatest(p *Plan) (found bool) {
	nullable := func(n *Node, e syntax.Expr) bool {
		if ref, ok := e.(*Ref); ok {
			column := scannedColumn(n, ref)
			found = found || column >= 0 && !n.Op.(*Scan).Source.Columns[column].Key
		}
		call, ok := e.(*syntax.Call)
		return !ok || !isCall(call, "count coalesce", 0)
	}
	Walk(p.Root, func(n *Node) bool {
		for _, o := range ordersOf(n) {
			if o.NullsFirst == o.Descending {
				walkOrigins(n, o.Expr, nullable)
			}
		}
		return !found
	})
	return found
}

// scannedColumn returns the index of an origin among the columns of its source, or -1.
func scannedColumn(n *Node, origin *Ref) int {
	if scan, ok := n.Op.(*Scan); ok && scan.Fields[origin.Column] < len(scan.Source.Columns) {
		return scan.Fields[origin.Column]
	}
	return -1
}

// ordersOf lists what an operator and its aggregates sort by.
func ordersOf(n *Node) (all []syntax.Order) {
	_, sorted := comparedColumns(n)
	for _, k := range sorted {
		all = append(all, syntax.Order{Expr: inputRef(n, k.Column), Descending: k.Descending, NullsFirst: k.NullsFirst})
	}
	for _, e := range Expressions(n) {
		if call, ok := e.(*syntax.Call); ok {
			all = append(all, call.OrderBy...)
		}
	}
	return all
}
