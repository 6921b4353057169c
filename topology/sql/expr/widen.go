package expr

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Common returns the type that both a and b widen to.
func Common(a, b row.Type) (row.Type, bool) {
	if a.Kind == b.Kind {
		a.Millis = a.Millis && b.Millis
	}
	switch {
	case a.Kind == row.Unknown:
		return b, true
	case b.Kind == row.Unknown:
		return a, true
	case a.Kind == row.Varchar && b.Kind == row.Varchar && (a.Rules != nil || b.Rules != nil):
		return commonText(a, b)
	case isNumber(a) && isNumber(b):
		return commonNumber(a, b), true
	case isDay(a) && isDay(b) && a.Kind != b.Kind:
		return typeTimestamp, true
	case a.Kind != b.Kind:
		return row.Type{}, false
	case a.Kind == row.Struct:
		return commonStruct(a, b)
	case a.Nested():
		element, ok := Common(*a.Element, *b.Element)
		return row.Type{Kind: a.Kind, Element: &element}, ok
	}
	return a, true
}

// Widen converts c if that needs no CAST. Only a DECIMAL of 38 digits can be too narrow for a widened value, which then fails.
func Widen(c Compiled, to row.Type) (Compiled, bool) {
	b, x := unbind(c)
	x.origin = nil // it describes the old type
	if b.pgRules(x) || pgOnly(to) || c.inferred != nil {
		if t, ok := pgCommon(x.known(), to); !ok || !pgUnlimited(t).Equal(pgUnlimited(to)) {
			return Compiled{}, false
		}
		x = b.pgCoerce(x, to)
		return x.Compiled, len(b.errs) == 0
	}
	s, ok := converter{how: widening, fail: b.failure(x.e)}.step(c.Type, to)
	if !ok {
		return Compiled{}, false
	}
	return b.apply(to, x, s).Compiled, true
}

// Assign computes an expression without columns for a column of INSERT VALUES. Besides widening, it accepts a number that another
// numeric type holds exactly, text or milliseconds for a time, and base64 for BYTES. Its error is a *syntax.Error, also if c
// fails.
func Assign(c Compiled, to row.Type) (row.Value, error) {
	b, x := unbind(c)
	var failed error
	b.scope.Failed = func(at syntax.Pos, why string) {
		if failed == nil {
			failed = syntax.Codef(SQLState(why), at, "this cannot be computed: %s", why)
		}
	}
	if !c.Constant && c.inferred == nil {
		if c.origin == nil || !c.origin.rowless {
			return null, syntax.Errorf(x.e.Position(), "a constant has to stand here, not a column")
		}
		if x = b.bindRoot(x.e); len(b.errs) > 0 { // once more, to catch failures
			return null, b.errs[0]
		}
	}
	if (b.pgRules(x) || pgOnly(to) || to.Rules.Is(dbtype.Money, dbtype.Inet, dbtype.CIDR) || c.inferred != nil) &&
		pgAssignable(x.known(), to) {
		if x = b.pgConvert(x.e, x, to); len(b.errs) > 0 {
			return null, b.errs[0]
		}
		c.Type = to
	}
	v := x.Eval(nil)
	if failed != nil {
		return null, failed
	}
	s, ok := converter{how: assigning, read: b.checkText, fail: func(why string) row.Value {
		failed = syntax.Errorf(x.e.Position(), "this %s does not fit a column of %s: %s", c.Type, to, why)
		return null
	}}.step(c.Type, to)
	if !ok {
		return null, syntax.Codef(codeMismatch, x.e.Position(), "this is %s, and its column is %s%s",
			c.Type, to, castHint("…", c.Type, to))
	}
	v = s.on(v)
	return v, failed
}

// unbind returns the binder that c was bound with, or one that reports nothing.
func unbind(c Compiled) (*binder, operand) {
	if c.origin == nil {
		return newBinder(Scope{}), operand{c, syntax.Pos{Line: 1, Column: 1}}
	}
	return newBinder(c.origin.scope), operand{c, c.origin.e}
}

// widen converts x to a type that Common has given for it.
func (b *binder) widen(x operand, to row.Type) operand {
	if x.inferred != nil || pgOnly(x.Type) || pgOnly(to) {
		return b.pgCoerce(x, to)
	}
	s, _ := converter{how: widening, fail: b.failure(x.e)}.step(x.Type, to)
	return b.apply(to, x, s)
}

// unify widens all operands in place to one type.
func (b *binder) unify(what string, all []operand) (t row.Type, ok bool) {
	if b.pgRules(all...) || slices.ContainsFunc(all, func(x operand) bool { return isKeyed(x.Type) }) {
		return b.pgUnify(codeMismatch, what, all)
	}
	for _, o := range all {
		wider, ok := Common(t, o.Type)
		if !ok {
			b.refuse(o.e, "%s need one type, but this is %s and those before it are %s%s", what, o.Type, t, castHint(shown(o.e), o.Type, t))
			return t, false
		}
		t = wider
	}
	for i, o := range all {
		all[i] = b.widen(o, t)
	}
	return t, true
}

// castHint returns the end of an error message, if a CAST would help.
func castHint(what string, from, to row.Type) string {
	if _, ok := (converter{how: casting}).step(from, to); !ok {
		return ""
	}
	return "; write CAST(" + what + " AS " + to.String() + ")"
}

func isWhole(t row.Type) bool  { return t.Kind == row.Int || t.Kind == row.BigInt }
func isNumber(t row.Type) bool { return isWhole(t) || t.Kind == row.Decimal || t.Kind == row.Double }
func isDay(t row.Type) bool    { return t.Kind == row.Date || t.Kind == row.Timestamp }
func isMoment(t row.Type) bool { return isDay(t) || t.Kind == row.Time }

func commonNumber(a, b row.Type) row.Type {
	switch {
	case a.Kind == row.Double || b.Kind == row.Double:
		return typeDouble
	case a.Kind == row.Decimal || b.Kind == row.Decimal:
		return decimalOf(max(wholeDigits(a), wholeDigits(b)), max(a.Scale, b.Scale))
	case a.Kind == row.BigInt || b.Kind == row.BigInt:
		return typeBigInt
	}
	return typeInt
}

func commonStruct(a, b row.Type) (row.Type, bool) {
	t := row.Type{Kind: row.Struct, Fields: slices.Clone(a.Fields)}
	for i, f := range a.Fields {
		j, ok := fieldIndex(b.Fields, f.Name), false
		if j >= 0 {
			t.Fields[i].Type, ok = Common(f.Type, b.Fields[j].Type)
		}
		if !ok {
			return row.Type{}, false
		}
	}
	_, ok := converter{how: widening}.step(b, t)
	return t, ok && len(a.Fields) == len(b.Fields)
}

// fieldIndex prefers the exact name. It is -1 if there is none.
func fieldIndex(fields []row.Column, name string) int {
	if i := slices.IndexFunc(fields, func(f row.Column) bool { return f.Name == name }); i >= 0 {
		return i
	}
	return slices.IndexFunc(fields, func(f row.Column) bool { return strings.EqualFold(f.Name, name) })
}
