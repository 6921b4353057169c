package statements

import (
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// warnOfMisreading is an expr.Scope.Literal.
func (r *resolver) warnOfMisreading(_ syntax.Pos, text string, t row.Type, _ row.Value) {
	if warning := pgtext.Misreading(&t, text); warning != "" && r.dialect == syntax.Postgres && !r.unchecked {
		r.warned = true
		r.remark(warningPrefix+"%s", warning)
	}
}

// misreadingWarner returns an expr.Scope.Inexact for the texts that a write casts while it runs. Planning gives the other warnings.
func misreadingWarner(warn func(text string)) func(string, bool) {
	return func(warning string, _ bool) {
		if pgtext.IsMisreading(warning) {
			warn(warning)
		}
	}
}
