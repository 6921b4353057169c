package dataflow

import (
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// checkedOrder is operator.NewOrder, and reports a value whose place is unknown, such as a new label of an enum, as a failure.
func (l *lowering) checkedOrder(n *rel.Node, columns []row.Column, keys []rel.SortKey) operator.Order {
	order := operator.NewOrder(columns, keys)
	for i := range order {
		order[i].Compiled = l.compiler.Scope.Using(n.Pos, order[i].Compiled, dbtype.Order)
	}
	return order
}

// showLiveSpellings shows each group by the least spelling that its current rows have. Otherwise the group of 'ann' and 'Ann' would
// keep the spelling of its first row after that row has changed.
func (l *lowering) showLiveSpellings(a *aggregation, n *rel.Node, groups int) error {
	for i, c := range n.Columns[:groups] {
		if !expr.Respells(c.Type) {
			continue
		}
		bytes := &rel.Ref{Pos: n.Pos, Column: i, Type: row.Of(row.Varchar)}
		least, err := l.compiler.Aggregate(&syntax.Call{Pos: n.Pos, Name: syntax.Name{Text: "MIN"}, Args: []syntax.Expr{bytes}})
		if err != nil {
			return err
		}
		a.outputs[i], a.calls = groups+len(a.calls), append(a.calls, least)
		l.note("spelling", i)
	}
	return nil
}
