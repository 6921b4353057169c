package statements

import (
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// warnOfDayOrder is an expr.Scope.Literal.
func (r *resolver) warnOfDayOrder(_ syntax.Pos, text string, t row.Type, _ row.Value) {
	if r.dialect == syntax.Postgres && !r.unchecked && pgtext.DayFirst(&t, text) {
		r.warned = true
		r.remark(warningPrefix+"%s", pgtext.DayFirstWarning)
	}
}

// dayOrderWarner returns an expr.Scope.Inexact for the texts that a write casts while it runs. Planning gives the other warnings.
func dayOrderWarner(warn func(text string)) func(string, bool) {
	return func(warning string, _ bool) {
		if warning == pgtext.DayFirstWarning {
			warn(warning)
		}
	}
}
