package expr

import (
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// misreading returns the warning about a valid text, or "". The dialect ksql has its own rules for offsets, but none for the order of day
// and month.
func (b *binder) misreading(to *row.Type, text string) string {
	if b.scope.postgres() {
		return pgtext.Misreading(to, text)
	} else if pgtext.DayFirst(to, text) {
		return pgtext.DayFirstWarning
	}
	return ""
}

// checkLiteral follows the reading of a text of the statement. Its planning has the hook, so a later binding need not warn again.
func (b *binder) checkLiteral(to *row.Type, text string) {
	if b.scope.MisreadConstant == nil {
		return
	}
	if warning := b.misreading(to, text); warning != "" {
		b.scope.MisreadConstant(warning)
	}
}

// checkText follows the conversion of any other text.
func (b *binder) checkText(to *row.Type, text string) {
	switch s := &b.scope; {
	case b.folding && s.MisreadConstant != nil:
		b.checkLiteral(to, text)
	case s.Inexact == nil && s.Misread == nil:
	default:
		if warning := b.misreading(to, text); warning != "" && s.Inexact != nil {
			s.Inexact(warning, true)
		} else if warning != "" {
			s.Misread(syntax.Pos{}, warning)
		}
	}
}
