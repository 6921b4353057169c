package rewrite

import (
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxInlined bounds the size of an expression into which computed columns are substituted.
const maxInlined = 200

// inline returns e, which reads the output of p, as an expression over p's input. It returns nil if that could change e's meaning.
func (r *rewriter) inline(e syntax.Expr, p *rel.Project) syntax.Expr {
	room := maxInlined - size(e)
	if has[*syntax.Lambda](e) || has[*rel.Subplan](e) || some(e, func(c *syntax.Call) bool { return c.Dialect != "" }) {
		room = 0
	}
	if some(e, func(c *rel.Ref) bool {
		value := p.Exprs[c.Column]
		if is[*rel.Ref](value) {
			return false
		}
		if !r.afford(value) {
			return true
		}
		room -= size(value)
		// A constant could take another type from its new place, or be checked before any row needs it.
		return room < 0 || r.ksql || !has[*rel.Ref](value) || has[*rel.Subplan](value) || !r.stable(value) ||
			!reflect.DeepEqual(r.typeOf(value), c.Type)
	}) {
		return nil
	}
	return replace(e, func(c *rel.Ref) syntax.Expr { return substitute(c, p) })
}

func substitute(c *rel.Ref, p *rel.Project) syntax.Expr {
	if source, ok := p.Exprs[c.Column].(*rel.Ref); ok {
		return edited(c, func(c *rel.Ref) { c.Column = source.Column })
	}
	return p.Exprs[c.Column]
}

// merged returns one Project for n and the Project below it, or n if that would compute something twice.
func (r *rewriter) merged(n *rel.Node, upper, lower *rel.Project) *rel.Node {
	read := make([]bool, len(lower.Exprs))
	for _, column := range rel.ColumnsRead(n) {
		if read[column] && !is[*rel.Ref](lower.Exprs[column]) {
			return n
		}
		read[column] = true
	}
	for column, e := range lower.Exprs {
		if !read[column] && r.volatile(e) {
			return n
		}
	}
	exprs := mapped(upper.Exprs, func(e syntax.Expr) syntax.Expr {
		if c, ok := e.(*rel.Ref); ok {
			return substitute(c, lower)
		}
		return r.inline(e, lower)
	})
	if slices.Contains(exprs, nil) {
		return n
	}
	return edited(n, func(c *rel.Node) { c.Op, c.Inputs = &rel.Project{Exprs: exprs}, n.Inputs[0].Inputs })
}

// isIdentity reports whether the Project n returns its input as it is.
func isIdentity(n *rel.Node) bool {
	for i, e := range rel.Expressions(n) {
		if c, ok := e.(*rel.Ref); !ok || c.Column != i {
			return false
		}
	}
	return slices.EqualFunc(n.Columns, n.Inputs[0].Columns, func(a, b row.Column) bool { return reflect.DeepEqual(a, b) })
}
