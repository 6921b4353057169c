package rewrite

import (
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// An expression moves below a Project by taking the Project's expressions in place of its columns (inline). Filter
// pushdown does that with conditions, and pruning with the expressions of a Project above, so that the two become one
// (merged):
//
//	Filter x > 0                             Project a + 1 AS x
//	  Project a + 1 AS x             →         Filter a + 1 > 0
//	    Scan s                                   Scan s
//
//	Project x * 2                            Project (a + 1) * 2
//	  Project a + 1 AS x             →         Scan s
//	    Scan s
//
// A column that the Project only copies can always be replaced. A computed one cannot if:
//   - the result would exceed maxInlined, or the plan maxCopied. x + x AS x doubles at each level;
//   - the reading expression has a lambda or a subquery, which may evaluate the value many times, or a call in another
//     dialect, whose rules would then apply to the value;
//   - the value is not stable or has a subquery, which must not be evaluated a second time;
//   - the value is a constant. In its new place a quoted literal could take another type, or be checked before any row
//     needs it;
//   - the value on its own has another type than the column, in any detail;
//   - the query is a continuous one in the dialect ksql. A WHERE between two projections would decide whether they
//     merge, and so change the expressions by which the query's state is identified.

// maxInlined bounds the size of an expression into which computed columns are substituted.
const maxInlined = 200

// inline returns e, which reads the output of p, as an expression over p's input. It returns nil if that could change e's meaning.
func (r *rewriter) inline(e syntax.Expr, p *rel.Project) syntax.Expr {
	room := maxInlined - size(e)
	mayRepeat := has[*syntax.Lambda](e) || has[*rel.Subplan](e)
	hasOtherDialect := some(e, func(c *syntax.Call) bool { return c.Dialect != "" })
	if mayRepeat || hasOtherDialect {
		room = 0 // so only copied columns pass
	}
	mustStay := func(c *rel.Ref) bool {
		value := p.Exprs[c.Column]
		if is[*rel.Ref](value) {
			return false
		}
		if !r.chargeCopy(value) {
			return true
		}
		room -= size(value)
		if room < 0 || r.ksql {
			return true
		}
		dependsOnlyOnRow := has[*rel.Ref](value) && !has[*rel.Subplan](value) && r.stable(value)
		return !dependsOnlyOnRow || !reflect.DeepEqual(r.typeOf(value), c.Type)
	}
	if some(e, mustStay) {
		return nil
	}
	return replace(e, func(c *rel.Ref) syntax.Expr { return substitute(c, p) })
}

// substitute returns the expression of p that c reads. For a copied column it keeps c's name and position, which
// messages show.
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
		if computedTwice := read[column] && !is[*rel.Ref](lower.Exprs[column]); computedTwice {
			return n
		}
		read[column] = true
	}
	for column, e := range lower.Exprs {
		if losesEffect := !read[column] && r.volatile(e); losesEffect {
			return n
		}
	}
	exprs := mapped(upper.Exprs, func(e syntax.Expr) syntax.Expr {
		if c, ok := e.(*rel.Ref); ok {
			return substitute(c, lower) // the value is a whole column as before, so none of inline's limits applies
		}
		return r.inline(e, lower)
	})
	if slices.Contains(exprs, nil) {
		return n
	}
	return edited(n, func(c *rel.Node) {
		c.Op = &rel.Project{Exprs: exprs}
		c.Inputs = n.Inputs[0].Inputs
	})
}

// isIdentity reports whether the Project n returns its input as it is, with the same names and types.
func isIdentity(n *rel.Node) bool {
	for i, e := range rel.Expressions(n) {
		if c, ok := e.(*rel.Ref); !ok || c.Column != i {
			return false
		}
	}
	return slices.EqualFunc(n.Columns, n.Inputs[0].Columns, func(a, b row.Column) bool { return reflect.DeepEqual(a, b) })
}
