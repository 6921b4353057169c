package rel

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Inexact returns a warning for each order, equality or function in a plan that may differ from that of a column's database. With
// possible it includes those that differ only for some values. Its error is that of scope.Interrupted.
func Inexact(p *Plan, scope expr.Scope, possible bool) (warnings []string, err error) {
	defer checkpoint.Recover(&err)
	if scope.Times = p.Times; !mayBeInexact(p) {
		return warnings, nil
	}
	scope.Dialect, scope.Resolve, scope.Failed, scope.Builds, scope.Memory = p.Dialect, nil, nil, nil, scope.Memory.Scratch()
	scope.Inexact = func(warning string, certain bool) {
		if (certain || possible) && !slices.Contains(warnings, warning) {
			warnings = append(warnings, warning)
		}
	}
	c := Compiler{Scope: scope, Parameters: p.Parameters, typesOnly: true}
	coarse := scansType(p, func(t row.Type) bool { return micros.Any(t, micros.Coarse) })
	years := scansType(p, func(t row.Type) bool { return t.Rules.Is(dbtype.MySQLYear) })
	Walk(p.Root, func(n *Node) bool {
		declareColumnUses(n, scope)
		columns := InputColumns(n)
		equated, sorted := comparedColumns(n)
		for _, column := range equated {
			scope.Uses(n.Pos, columns[column].Type, dbtype.Equality)
		}
		for _, key := range sorted {
			scope.Uses(n.Pos, columns[key.Column].Type, dbtype.Order)
		}
		for _, e := range Expressions(n) {
			c.declareUses(n, e)
		}
		if coarse {
			c.equateTimes(n)
		}
		if years {
			c.compareYears(n)
		}
		return true
	})
	return warnings, nil
}

// mayBeInexact saves a plan with plain types the compilation of its expressions.
func mayBeInexact(p *Plan) bool {
	var ruled, fine, coarse bool
	Walk(p.Root, func(n *Node) bool {
		for _, c := range n.Columns {
			ruled = ruled || expr.HasRules(c.Type)
			fine, coarse = fine || micros.Any(c.Type, micros.Fine), coarse || micros.Any(c.Type, p.Times.Truncates)
		}
		return !ruled
	})
	return ruled || coarse && (fine || p.Times == expr.Micros) || p.Times == expr.RoundedMillis
}

// declareColumnUses reports columns that are inexact as soon as they are read, and join keys of two precisions.
func declareColumnUses(n *Node, scope expr.Scope) {
	switch op := n.Op.(type) {
	case *Scan:
		for _, c := range n.Columns {
			if c.Type.Rules.Misread() || c.Type.Element != nil && c.Type.Element.Rules.Misread() {
				scope.Uses(n.Pos, c.Type, "a value")
			}
		}
	case *Join:
		for _, k := range op.Keys {
			scope.Equates(typeBeforeCast(n.Inputs[0], k.Left), typeBeforeCast(n.Inputs[1], k.Right))
		}
	}
}

// typeBeforeCast returns the type of a column, or that of the time which it only moves to another zone.
func typeBeforeCast(n *Node, column int) row.Type {
	if _, ok := n.Op.(*Project); ok {
		if cast, ok := Expressions(n)[column].(*syntax.Cast); ok && cast.Type.RoundTo == 0 {
			if from, ok := cast.X.(*Ref); ok && from.Type.Kind == cast.Type.Kind {
				return from.Type
			}
		}
	}
	return n.Columns[column].Type
}

// declareUses compiles an expression of n only for its calls of Scope.Inexact. The binder has reported its errors.
func (c Compiler) declareUses(n *Node, e syntax.Expr) {
	switch n.Op.(type) {
	case *Unnest:
		_, _ = c.Set(e.(*syntax.Call))
	case *Aggregate, *Over:
		if _, err := c.Aggregate(e.(*syntax.Call)); err != nil { // a window function such as LAG
			_, _ = c.Exprs(e.(*syntax.Call).Args)
		}
	default:
		_, _ = c.Type(e)
	}
}

// comparedColumns returns the input columns that an operator compares outside its expressions.
func comparedColumns(n *Node) (equated []int, sorted []SortKey) {
	switch op := n.Op.(type) {
	case *Aggregate:
		return op.GroupBy, nil
	case *Window:
		return op.PartitionBy, nil
	case *Rank:
		return op.PartitionBy, op.OrderBy
	case *Over:
		return op.PartitionBy, op.OrderBy
	case *Sort:
		return nil, op.OrderBy
	case *Join:
		for _, k := range op.Keys {
			equated = append(equated, k.Left, len(n.Inputs[0].Columns)+k.Right)
		}
	case *Recursive:
		for i := 0; op.Distinct && i < len(n.Columns); i++ {
			equated = append(equated, i)
		}
	}
	return equated, nil
}
