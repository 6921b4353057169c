package bind

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// table is a part of a plan with the identities of its columns.
type table struct {
	node        *rel.Node
	columns     []*column
	free        []outerUse
	size, depth int // in operators, with those of subqueries

	places map[*column]int // see place
}

// outerUse is the use of a column of an enclosing query. Its Arg is set when the subquery is complete.
type outerUse struct {
	outer  *rel.Outer
	column *column
}

// place returns the index of a column, or -1.
func (t *table) place(c *column) int {
	if len(t.columns) <= 32 {
		return slices.Index(t.columns, c)
	}
	if t.places == nil {
		t.places = make(map[*column]int, len(t.columns))
		for i, c := range slices.Backward(t.columns) {
			t.places[c] = i + 1
		}
	}
	return t.places[c] - 1
}

func (t *table) has(c *column) bool { return t.place(c) >= 0 }

// arguments completes a subquery: it numbers the columns of enclosing queries that t uses, and returns them.
func (t *table) arguments(s *scope) (args []syntax.Expr) {
	numbers := map[*column]int{}
	for _, use := range t.free {
		if _, ok := numbers[use.column]; !ok {
			numbers[use.column] = len(args)
			args = append(args, &variable{Pos: use.outer.Pos, column: use.column, label: use.column.name, scope: s.owner(use.column)})
		}
		use.outer.Arg = numbers[use.column]
	}
	t.free = nil
	return args
}

// builder builds one node.
type builder struct {
	b      *binder
	inputs []*table
	out    *table
}

func (b *binder) build(pos syntax.Pos, inputs ...*table) builder {
	if b.view != nil {
		pos = b.view.Pos
	}
	n := builder{b, inputs, &table{node: &rel.Node{Pos: pos}, size: 1, depth: 1}}
	for _, in := range inputs {
		n.out.node.Inputs = append(n.out.node.Inputs, in.node)
		if n.include(in); b.spend(len(in.free)) {
			n.out.free = append(n.out.free, in.free...)
		}
	}
	return n
}

func (n builder) include(t *table) {
	n.out.size, n.out.depth = n.out.size+t.size, max(n.out.depth, t.depth+1)
}

// expr converts a resolved expression, which may be nil, to one over the node's inputs.
func (n builder) expr(e syntax.Expr) syntax.Expr { return n.positioned(n.b.inDialect(e)) }

func (n builder) call(c *syntax.Call) *syntax.Call {
	c = withOperands(c, n.expr).(*syntax.Call)
	if n.b.dialect != n.b.env.Scope.Dialect {
		c.Dialect = n.b.dialect
	}
	return c
}

func (n builder) positioned(e syntax.Expr) syntax.Expr {
	return syntax.Rewrite(e, func(e syntax.Expr) syntax.Expr {
		if !n.b.spend(1) {
			return e
		}
		switch e := e.(type) {
		case *subquery:
			n.include(e.table)
			return n.positioned(e.Subplan)
		case *variable:
			n.b.spend(referenceWork + len(e.label)/bytesPerWork)
			offset := 0
			for _, in := range n.inputs {
				if at := in.place(e.column); at >= 0 {
					return &rel.Ref{Pos: e.Pos, Column: offset + at, Type: e.typ, Name: e.label}
				}
				offset += len(in.columns)
			}
			outer := &rel.Outer{Pos: e.Pos, Type: e.typ}
			n.out.free = append(n.out.free, outerUse{outer, e.column})
			return outer
		}
		return nil
	})
}

// nodeWork is the work of an operator apart from its columns. It also bounds those that are bound but are not in the plan.
const nodeWork = 100

// The work of a column and of a reference to one stands for their memory, in the plan and in its rewritten copies.
const columnWork, referenceWork = 10, 6

func (n builder) finish(op rel.Op, columns ...[]*column) *table {
	t := n.out
	t.node.Op, t.columns = op, slices.Concat(columns...)
	t.node.Columns = mapped(t.columns, func(c *column) row.Column { return row.Column{Name: c.name, Type: c.typ} })
	work := nodeWork
	for _, c := range t.columns {
		work += columnWork + len(c.name)/bytesPerWork
	}
	if n.b.spend(work); t.size > maxNodes || t.depth > maxDepth {
		n.b.tooComplex()
	}
	return t
}

// oneRow returns a row without columns.
func (b *binder) oneRow(pos syntax.Pos) *table {
	return b.build(pos).finish(&rel.Values{Rows: []row.Row{{}}})
}

func (b *binder) filter(t *table, condition syntax.Expr) *table {
	if condition == nil {
		return t
	}
	n := b.build(condition.Position(), t)
	return n.finish(&rel.Filter{Condition: n.expr(condition)}, t.columns)
}

// project computes each column by an expression.
func (b *binder) project(t *table, columns []*column, exprs []syntax.Expr) *table {
	n := b.build(t.node.Pos, t)
	return n.finish(&rel.Project{Exprs: mapped(exprs, n.expr)}, columns)
}

// extend adds columns to t for those expressions that it lacks, and returns the column of each.
func (b *binder) extend(t *table, exprs ...syntax.Expr) (_ *table, columns []*column) {
	var added []*column
	var computed []syntax.Expr
	for _, e := range exprs {
		if v, ok := e.(*variable); ok && t.has(v.column) {
			columns = append(columns, v.column)
			continue
		}
		c := b.newColumn(b.postgresName(e), b.typeOf(e))
		columns, added, computed = append(columns, c), append(added, c), append(computed, e)
	}
	if len(added) > 0 {
		t = b.project(t, slices.Concat(t.columns, added), append(variables(t.columns, t.node.Pos), computed...))
	}
	return t, columns
}

// firstColumns drops all columns but the first n.
func (b *binder) firstColumns(t *table, n int) *table {
	if len(t.columns) <= n {
		return t
	}
	p, ok := t.node.Op.(*rel.Project)
	if !ok {
		return b.project(t, t.columns[:n], variables(t.columns[:n], t.node.Pos))
	}
	node := *t.node
	node.Op, node.Columns = &rel.Project{Exprs: p.Exprs[:n:n]}, node.Columns[:n:n]
	return &table{node: &node, columns: t.columns[:n:n], free: t.free, size: t.size, depth: t.depth}
}

func (b *binder) distinct(t *table) *table {
	return b.build(t.node.Pos, t).finish(&rel.Aggregate{GroupBy: mapped(t.columns, t.place)}, t.columns)
}
