package rel

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Walk visits n, the roots of its Subplans and its inputs in pre-order. A shared node is visited once. If visit returns false, what is
// below that node is skipped.
func Walk(n *Node, visit func(*Node) bool) {
	seen := map[*Node]bool{}
	var walk func(*Node)
	walk = func(n *Node) {
		if seen[n] {
			return
		}
		seen[n] = true
		if !visit(n) {
			return
		}
		for _, s := range Subplans(n) {
			walk(s.Root)
		}
		for _, input := range n.Inputs {
			walk(input)
		}
	}
	walk(n)
}

// Subplans returns the subqueries in the expressions of n's operator.
func Subplans(n *Node) (all []*Subplan) {
	for _, e := range Expressions(n) {
		syntax.Walk(e, func(e syntax.Expr) bool {
			if s, ok := e.(*Subplan); ok {
				all = append(all, s)
			}
			return true
		})
	}
	return all
}

// Expressions returns the expressions of n's operator, including its calls. None is nil.
func Expressions(n *Node) (all []syntax.Expr) {
	MapExpressions(n, func(e syntax.Expr) syntax.Expr {
		all = append(all, e)
		return e
	})
	return all
}

// MapExpressions returns a copy of n in which convert has replaced each of its Expressions. One of the Calls must stay a call.
func MapExpressions(n *Node, convert func(syntax.Expr) syntax.Expr) *Node {
	optional := func(e syntax.Expr) syntax.Expr {
		if e == nil {
			return nil
		}
		return convert(e)
	}
	call := func(c *syntax.Call) *syntax.Call { return convert(c).(*syntax.Call) }
	list := func(all []syntax.Expr) []syntax.Expr { return mapped(all, convert) }
	c := *n
	switch op := n.Op.(type) {
	case *Values:
		c.Op = edited(op, func(op *Values) { op.Exprs = mapped(op.Exprs, list) })
	case *Project:
		c.Op = edited(op, func(op *Project) { op.Exprs = list(op.Exprs) })
	case *Filter:
		c.Op = edited(op, func(op *Filter) { op.Condition = optional(op.Condition) })
	case *Unnest:
		c.Op = edited(op, func(op *Unnest) { op.Calls = mapped(op.Calls, call) })
	case *Aggregate:
		c.Op = edited(op, func(op *Aggregate) { op.Calls = mapped(op.Calls, call) })
	case *Over:
		c.Op = edited(op, func(op *Over) { op.Calls = mapped(op.Calls, call) })
	case *Join:
		c.Op = edited(op, func(op *Join) { op.Condition, op.Lateral = optional(op.Condition), list(op.Lateral) })
	case *Limit:
		c.Op = edited(op, func(op *Limit) { op.Count, op.Offset = optional(op.Count), optional(op.Offset) })
	}
	return &c
}

// MapRefs returns e with each column replaced by the one that move returns.
func MapRefs(e syntax.Expr, move func(column int) int) syntax.Expr {
	return syntax.Rewrite(e, func(e syntax.Expr) syntax.Expr {
		if r, ok := e.(*Ref); ok {
			return edited(r, func(r *Ref) { r.Column = move(r.Column) })
		}
		return nil
	})
}

// MapColumns returns a copy of n that reads other inputs. move converts each column that the operator refers to, counted over all
// inputs side by side. The caller adjusts Columns.
func MapColumns(n *Node, inputs []*Node, move func(column int) int) *Node {
	c := MapExpressions(n, func(e syntax.Expr) syntax.Expr { return MapRefs(e, move) })
	c.Inputs = inputs
	key := func(k SortKey) SortKey { return SortKey{move(k.Column), k.Descending, k.NullsFirst} }
	switch op := c.Op.(type) {
	case *Window:
		c.Op = edited(op, func(op *Window) { op.Time, op.PartitionBy = move(op.Time), mapped(op.PartitionBy, move) })
	case *Rank:
		c.Op = edited(op, func(op *Rank) { op.PartitionBy, op.OrderBy = mapped(op.PartitionBy, move), mapped(op.OrderBy, key) })
	case *Sort:
		c.Op = &Sort{mapped(op.OrderBy, key)}
	case *Aggregate: // MapExpressions has copied this operator and the next two
		op.GroupBy = mapped(op.GroupBy, move)
	case *Over:
		op.PartitionBy, op.OrderBy = mapped(op.PartitionBy, move), mapped(op.OrderBy, key)
	case *Join:
		right := func(column int) int { return move(len(n.Inputs[0].Columns)+column) - len(inputs[0].Columns) }
		op.Keys = mapped(op.Keys, func(k JoinKey) JoinKey { return JoinKey{move(k.Left), right(k.Right), k.NullEqual} })
		if op.Bounds != nil {
			op.Bounds = edited(op.Bounds, func(b *TimeBounds) { b.Left, b.Right = move(b.Left), right(b.Right) })
		}
		if op.AsOf != nil {
			op.AsOf = new(move(*op.AsOf))
		}
	}
	return c
}

// ColumnsRead returns the columns that n's operator refers to, counted over all inputs side by side. They may repeat.
func ColumnsRead(n *Node) (all []int) {
	MapColumns(n, n.Inputs, func(column int) int {
		all = append(all, column)
		return column
	})
	return all
}

// InputColumns returns the columns of n's inputs, side by side.
func InputColumns(n *Node) (all []row.Column) {
	for _, input := range n.Inputs {
		all = append(all, input.Columns...)
	}
	return all
}

func edited[T any](original *T, edit func(*T)) *T {
	c := *original
	edit(&c)
	return &c
}

// mapped keeps the difference between nil and empty, which matters for Join.Lateral.
func mapped[T any](all []T, convert func(T) T) []T {
	all = slices.Clone(all)
	for i := range all {
		all[i] = convert(all[i])
	}
	return all
}
