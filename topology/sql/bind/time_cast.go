package bind

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// storableCast removes the precision of a cast such as timestamp(3) from a plan in the form of 0.3.0, which has no place for it.
func (b *binder) storableCast(e syntax.Expr) syntax.Expr {
	written, ok := e.(*syntax.Cast)
	if !ok || b.env.Scope.Times != expr.RoundedMillis || !micros.Any(written.Type, func(t row.Type) bool { return t.RoundTo != 0 }) {
		return e
	}
	if micros.Any(written.Type, func(t row.Type) bool { return t.RoundTo > 1000 }) {
		return b.refuse(featureNotSupported, written.Pos, "a cast that rounds a time cannot be stored until the upgrade of the cluster "+
			"is complete; leave the precision out, or write date_trunc")
	}
	cast := *written
	cast.Type = micros.Mark(cast.Type, func(t *row.Type) { t.RoundTo = 0 })
	return &cast
}
