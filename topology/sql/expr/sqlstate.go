package expr

import (
	"cmp"
	"errors"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The SQLSTATEs of errors in binding.
const (
	codeUndefined   = "42883"
	codeMismatch    = "42804"
	codeNoCast      = "42846"
	codeGrouping    = "42803"
	codeWrongObject = "42809"
	codeUnsupported = "0A000"
	codeArgument    = "22023"
)

// codeMark follows the reason of a Typed function, which is not known in advance.
const codeMark = " (SQLSTATE "

var reasonCodes = map[string]string{
	whyLarge: "54000", WhyOverBudget: "54000", whyFull: "54000", "the regular expression matches too often": "54000",
	whyCalendar: "22008", "the text is no time of this pattern": "22007", "the result is no finite number": "22003",
	"a key of the MAP is NULL": "22004", "the function panicked": "38000", "the function returned an error": "38000",
	"the text is no regular expression": "2201B", "the text is no pattern of LIKE": "22025",
}

// SQLState returns PostgreSQL's error code for a reason that Scope.Failed has got.
func SQLState(why string) string {
	if at := len(why) - len("00000)"); at > 0 && strings.HasSuffix(why[:at], codeMark) {
		return why[at : len(why)-1]
	}
	general, _, _ := strings.Cut(why, ": ") // see withLimit
	return cmp.Or(reasonCodes[why], sqlstate.Of(why), reasonCodes[general], sqlstate.Of(general), codeArgument)
}

// Message returns such a reason without the code that it may carry.
func Message(why string) string { return strings.TrimSuffix(why, codeMark+SQLState(why)+")") }

// reason defines a reason for Scope.Failed whose code is not codeArgument. Only initializers of package variables may call it.
func reason(code, why string) string { return sqlstate.Define(code, why).Reason }

func (b *binder) refuseAs(code string, at syntax.Expr, format string, args ...any) Compiled {
	b.errs = append(b.errs, syntax.Codef(code, at.Position(), format, args...))
	return Compiled{}
}

// unless returns v, or fails with err.
func (fail failure) unless(v row.Value, err error) row.Value {
	if err == nil {
		return v
	}
	if coded, ok := errors.AsType[*syntax.Error](err); ok {
		return fail(coded.Message + codeMark + cmp.Or(coded.Code, codeArgument) + ")")
	}
	return fail(err.Error())
}
