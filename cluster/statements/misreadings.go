package statements

import (
	"strings"

	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// warnOfMisreading is an expr.Scope.MisreadConstant.
func (r *resolver) warnOfMisreading(warning string) {
	if !r.unchecked {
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

// foldedDayFirst reports whether a statement has a date that begins with the day, and of which its plan has only the value. That happens
// in a comparison with ROWTIME. A text that is only compared with other texts stays in the plan.
func foldedDayFirst(r recipe, explainedPlan string) bool {
	for _, text := range syntax.Strings(r.Statement, r.Dialect) {
		if row.BeginsWithDay(text) && !strings.Contains(explainedPlan, text) {
			return true
		}
	}
	return false
}
