package rel

// Some differences from a database do not show in the types of operands. They are found by following an operand through the plan to the
// columns and literals that it is computed from:
//
//	at = fine + interval '1 day'                   the sum has the microseconds of fine, and at has none
//	ORDER BY CASE WHEN paid THEN 'a' ELSE 'B' END  the database sorts these by its default collation

import (
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	literalOrder = `the order of text that consists of literals may differ from the database's; write COLLATE "C" to compare bytes`
	quotedFloat  = "the comparison of a FLOAT with a quoted number may differ from the database's; write the number without quotes"
)

// origins visits the expressions that a value is computed from. A Ref is visited only if it cannot be followed, and a Case only by its
// results. visit returns whether to go on to the operands.
type origins struct {
	visit func(syntax.Expr) bool
	seen  map[nodeColumn]bool
}

type nodeColumn struct {
	node   *Node
	column int
}

func walkOrigins(n *Node, e syntax.Expr, visit func(syntax.Expr) bool) {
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
			return o.visit(e)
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
	case *Union:
		for _, input := range n.Inputs {
			o.output(input, column)
		}
	case *Filter, *Sort, *Join, *Rank:
		o.input(n, column)
	default:
		o.visit(&Ref{Type: n.Columns[column].Type})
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

// declareComparisons reports quoted numbers beside a FLOAT, and with coarse also equalities of computed times.
func (c Compiler) declareComparisons(n *Node, coarse bool) {
	if join, ok := n.Op.(*Join); ok && coarse {
		left, right := n.Inputs[0].Columns, n.Inputs[1].Columns
		for _, k := range join.Keys {
			c.equateOrigins(n, &Ref{Column: k.Left, Type: left[k.Left].Type}, &Ref{Column: len(left) + k.Right, Type: right[k.Right].Type})
		}
	}
	for _, e := range Expressions(n) {
		syntax.Walk(e, func(e syntax.Expr) bool {
			x, others, equality := comparedOperands(e)
			if slices.ContainsFunc(others, isFinerThanFloat) && c.isFloat(x) || isFinerThanFloat(x) && slices.ContainsFunc(others, c.isFloat) {
				c.Scope.Inexact(quotedFloat, true)
			}
			for i := 0; coarse && equality && i < len(others); i++ {
				c.equateOrigins(n, x, others[i])
			}
			return true
		})
	}
}

func comparedOperands(e syntax.Expr) (x syntax.Expr, others []syntax.Expr, equality bool) {
	switch e := e.(type) {
	case *syntax.Binary:
		if i := slices.Index([]string{"=", "<>", "IS DISTINCT FROM", "<", "<=", ">", ">="}, e.Op); i >= 0 {
			return e.X, []syntax.Expr{e.Y}, i < 3
		}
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

func isCall(c *syntax.Call, name string, leastArgs int) bool {
	return strings.EqualFold(c.Name.Text, name) && len(c.Args) >= leastArgs
}

func literalText(e syntax.Expr) (string, bool) {
	if l, ok := e.(*syntax.Literal); ok && l.Value.Set && l.Type.Kind == row.Varchar {
		return l.Value.Text, true
	}
	return "", false
}

// isFinerThanFloat reports whether e is a quoted number that no FLOAT equals. MySQL reads it as a DOUBLE, where SQL rounds it.
func isFinerThanFloat(e syntax.Expr) bool {
	text, ok := literalText(e)
	if !ok {
		return false
	}
	f, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
	return err == nil && float64(float32(f)) != f
}

func (c Compiler) isFloat(e syntax.Expr) bool {
	t, err := c.Type(e)
	return err == nil && t.Rules.Is(dbtype.MySQLFloat)
}

func (c Compiler) equateOrigins(n *Node, x, y syntax.Expr) {
	if b := finestOrigin(n, y); micros.IsTime(b) {
		if t, err := c.Type(y); err == nil && micros.IsTime(t) {
			c.Scope.Equates(finestOrigin(n, x), b)
		}
	}
}

// finestOrigin returns the type of the finest column whose fraction of a second reaches e, or no type.
func finestOrigin(n *Node, e syntax.Expr) (finest row.Type) {
	walkOrigins(n, e, func(e syntax.Expr) bool {
		switch e := e.(type) {
		case *Ref:
			if micros.IsTime(e.Type) && !finest.Micros {
				finest = e.Type
			}
		case *syntax.Cast:
			return micros.IsTime(e.Type) && e.Type.RoundTo < 1000
		case *syntax.Call:
			if isCall(e, "date_trunc", 1) {
				unit, _ := literalText(e.Args[0])
				return calendar.Unit(strings.ToLower(unit)) == "microsecond"
			}
			return !isCall(e, "date_bin", 1) && !isCall(e, "date", 1)
		}
		return true
	})
	return finest
}

// sortsLiterals reports whether the order of literals may depend on a database's default collation. That is not known, so the
// collations of its tables' columns stand for it.
func sortsLiterals(p *Plan) (found bool) {
	collated := func(t row.Type) bool {
		return t.Rules != nil && !t.Rules.Doubted() && (t.Rules.Collation.Order == dbtype.Never || t.Rules.Collation.Fold != dbtype.NoFold)
	}
	if !scansType(p, collated) {
		return false
	}
	Walk(p.Root, func(n *Node) bool {
		_, sorted := comparedColumns(n)
		for _, key := range sorted {
			t := n.Inputs[0].Columns[key.Column].Type
			found = found || isUncollated(t) && hasCollatedOrder(n, &Ref{Column: key.Column})
		}
		if op, ok := n.Op.(*Aggregate); ok {
			for i, call := range op.Calls {
				extreme := isCall(call, "min", 1) || isCall(call, "max", 1)
				found = found || extreme && isUncollated(n.Columns[len(op.GroupBy)+i].Type) && hasCollatedOrder(n, call.Args[0])
			}
		}
		return !found
	})
	return found
}

func isUncollated(t row.Type) bool { return t.Kind == row.Varchar && t.Rules == nil }

// hasCollatedOrder reports whether e chooses among literals of which two first differ in more than digits or letters of one case.
func hasCollatedOrder(n *Node, e syntax.Expr) bool {
	var texts []string
	walkOrigins(n, e, func(e syntax.Expr) bool {
		if text, ok := literalText(e); ok {
			texts = append(texts, text)
		}
		switch e := e.(type) {
		case *syntax.Cast:
			return isUncollated(e.Type)
		case *syntax.Call:
			return isCall(e, "coalesce", 1)
		}
		return false
	})
	slices.Sort(texts)
	for i := 1; i < len(texts); i++ {
		a, b := texts[i-1], texts[i]
		for a != "" && a[0] == b[0] {
			a, b = a[1:], b[1:]
		}
		if a != "" && !slices.ContainsFunc([]string{"09", "AZ", "az"}, func(span string) bool { return span[0] <= a[0] && b[0] <= span[1] }) {
			return true
		}
	}
	return false
}
