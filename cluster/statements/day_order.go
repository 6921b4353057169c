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
