package rewrite

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The binder writes out a view or an entry of WITH for each reference, so a dataflow would keep its state several
// times. This rule numbers the nodes from the leaves up. Two nodes get one number if their operators, their column
// types and their inputs' numbers are equal. An Aggregate or a Join whose equal was seen before is replaced by that:
//
//	Join inner on n = max                        Join inner on n = max
//	  Aggregate COUNT(*) AS n by a                 Aggregate COUNT(*) AS n by a
//	    Scan s                               →       Scan s
//	  Aggregate MAX(n)                             Aggregate MAX(n)
//	    Aggregate COUNT(*) AS n by a                 Same as line 2
//	      Scan s
//
// Special cases:
//   - Other operators only get the number, so that equal aggregates and joins above them are found.
//   - A node with a volatile expression, or one that reads the clock, equals no other: each reference has its own
//     values. So nothing above it is shared either.

// shareEqualNodes makes one node of the aggregates and joins that a query writes twice, so that their state exists once. Other
// operators are left alone: they have no state, or may choose between tied rows.
func (r *rewriter) shareEqualNodes(root *rel.Node) *rel.Node {
	ids := map[*rel.Node]int{}
	first := map[string]*rel.Node{}
	return r.bottomUp(root, func(n *rel.Node) *rel.Node {
		ids[n] = len(ids)
		key, err := signature(n, mapped(n.Inputs, func(input *rel.Node) int { return ids[input] }))
		equalsNoOther := err != nil || slices.ContainsFunc(rel.Expressions(n), r.compiler.Scope.Volatile)
		switch equal := first[key]; {
		case equalsNoOther:
		case equal == nil:
			first[key] = n
		case is[*rel.Aggregate](n.Op) || is[*rel.Join](n.Op):
			return equal
		default:
			ids[n] = ids[equal]
		}
		return n
	})
}

// signature is equal for two nodes only if they compute the same from inputs with these ids.
func signature(n *rel.Node, inputs []int) (string, error) {
	types := mapped(n.Columns, func(c row.Column) row.Type { return c.Type })
	var texts [][]byte // JSON would replace the bytes of a string that are not UTF-8
	bare := rel.MapExpressions(n, func(e syntax.Expr) syntax.Expr {
		texts = append(texts, []byte(syntax.Text(e, nil)))
		return &syntax.Call{} // without the positions in the statement, which differ; a Call fits every place
	})
	if v, ok := n.Op.(*rel.Values); ok {
		texts = append(texts, row.AppendPacked(nil, slices.Concat(v.Rows...)...))
	}
	text, err := json.Marshal([]any{fmt.Sprintf("%T", n.Op), bare.Op, texts, types, inputs})
	return string(text), err
}
