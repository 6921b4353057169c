package expr

import (
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxTypeParts bounds the fields and elements of a type, at all levels. Nested queries can double a type at each level, and
// comparing or converting it takes time in proportion.
const maxTypeParts = 50_000

// sized refuses c if its type is too large. The planner of 0.2.0, which has the zero Dialect, has no nested queries.
func (b *binder) sized(e syntax.Expr, c Compiled) Compiled {
	if b.scope.Dialect != "" && partsLeft(&c.Type, maxTypeParts) < 0 {
		return b.refuseAs("54001", e, "this type has more than %d nested fields; select the parts that you need", maxTypeParts)
	}
	return c
}

func partsLeft(t *row.Type, budget int) int {
	if budget--; t.Element != nil && budget >= 0 {
		return partsLeft(t.Element, budget)
	}
	for i := 0; i < len(t.Fields) && budget >= 0; i++ {
		budget = partsLeft(&t.Fields[i].Type, budget-len(t.Fields[i].Name)/64) // messages and stored plans repeat the name
	}
	return budget
}
