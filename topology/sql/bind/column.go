package bind

import (
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// column is a value that an operator produces. It keeps its identity while later operators pass it on.
type column struct {
	id   int // equal for columns that are interchangeable in GROUP BY
	name string
	typ  row.Type
	// call is set for the result of an aggregate, a window function or a set-returning function of a SELECT.
	call *pendingCall
}

// variable is the use of a column in a resolved expression.
type variable struct {
	syntax.Pos
	*column
	label string    // the name under which it was found
	of    *relation // may be nil
	scope *scope    // in which it was found; may be nil
}

// Operands implements syntax.Extension.
func (*variable) Operands() []syntax.Expr { return nil }

// WithOperands implements syntax.Extension.
func (v *variable) WithOperands([]syntax.Expr) syntax.Expr { return v }

// Format implements syntax.Extension.
func (v *variable) Format([]string) string {
	if v.call != nil {
		return v.label + "(…)"
	}
	return syntax.QuoteName(v.label)
}

func (b *binder) newColumn(name string, t row.Type) *column {
	b.serial++
	return &column{id: b.serial, name: name, typ: t}
}

func (b *binder) newColumns(described []row.Column) []*column {
	return mapped(described, func(c row.Column) *column { return b.newColumn(c.Name, c.Type) })
}

func (c *column) at(pos syntax.Pos) syntax.Expr { return &variable{Pos: pos, column: c, label: c.name} }

func variables(columns []*column, pos syntax.Pos) []syntax.Expr {
	return mapped(columns, func(c *column) syntax.Expr { return c.at(pos) })
}

// variablesIn lists the uses of columns in resolved expressions, those of their subqueries included.
func variablesIn(list ...syntax.Expr) (all []*variable) {
	for _, e := range list {
		syntax.Walk(e, func(e syntax.Expr) bool {
			if v, ok := e.(*variable); ok {
				all = append(all, v)
			}
			return true
		})
	}
	return all
}

// id returns a number that is equal for resolved expressions that differ only in spelling. Each node is formatted once, with
// the numbers of its operands, so comparing all parts of an expression takes linear time.
func (b *binder) id(e syntax.Expr) int {
	switch e := e.(type) {
	case *variable:
		return e.id
	case *subquery:
		return b.id(e.Subplan)
	}
	if id, ok := b.ids[e]; ok {
		return id
	}
	flat := withOperands(e, func(operand syntax.Expr) syntax.Expr { return &rel.Ref{Column: b.id(operand)} })
	shape := syntax.Text(flat, func(c *syntax.ColumnRef) string { return c.Name.Text })
	b.spend(2 + len(shape)/64)
	if b.shapes[shape] == 0 {
		b.serial++
		b.shapes[shape] = b.serial
	}
	b.ids[e] = b.shapes[shape]
	return b.shapes[shape]
}

// withOperands returns a copy of e whose direct operands are converted.
func withOperands(e syntax.Expr, convert func(syntax.Expr) syntax.Expr) syntax.Expr {
	return syntax.Rewrite(e, func(part syntax.Expr) syntax.Expr {
		if part == e {
			return nil
		}
		return convert(part)
	})
}

func mapped[A, B any](list []A, convert func(A) B) []B {
	if len(list) == 0 {
		return nil
	}
	out := make([]B, len(list))
	for i, a := range list {
		out[i] = convert(a)
	}
	return out
}
