package rewrite

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// shareEqualNodes makes one node of the aggregates and joins that a query writes twice, so that their state exists once. Other
// operators are left alone: they have no state, or may choose between tied rows.
func (r *rewriter) shareEqualNodes(root *rel.Node) *rel.Node {
	ids, first := map[*rel.Node]int{}, map[string]*rel.Node{}
	return r.bottomUp(root, func(n *rel.Node) *rel.Node {
		ids[n] = len(ids)
		key, err := signature(n, mapped(n.Inputs, func(input *rel.Node) int { return ids[input] }))
		switch equal := first[key]; {
		case err != nil || slices.ContainsFunc(rel.Expressions(n), r.compiler.Scope.Volatile):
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
		return &syntax.Call{}
	})
	if v, ok := n.Op.(*rel.Values); ok {
		texts = append(texts, row.AppendPacked(nil, slices.Concat(v.Rows...)...))
	}
	text, err := json.Marshal([]any{fmt.Sprintf("%T", n.Op), bare.Op, texts, types, inputs})
	return string(text), err
}
