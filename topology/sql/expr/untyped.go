package expr

import (
	"errors"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Untyped returns a parameter whose type is not known yet. inferred is called with the type that its place needs, if that needs
// one. Its value is NULL.
func Untyped(inferred func(row.Type)) Compiled {
	return Compiled{Eval: func(row.Row) row.Value { return null }, inferred: inferred}
}

// IsUntyped reports whether c takes the type that its place needs: it is Untyped, or a quoted literal in the dialect postgres.
func (c Compiled) IsUntyped() bool {
	return c.inferred != nil || c.quoted && c.origin != nil && c.origin.scope.postgres()
}

// known returns the type of x by PostgreSQL's rules: none for a quoted literal.
func (x operand) known() row.Type {
	if x.quoted {
		return row.Type{}
	}
	return x.Type
}

// expect gives x the type t if it is untyped in the scope's dialect.
func (b *binder) expect(x operand, t row.Type) operand {
	if x.inferred != nil || x.quoted && b.scope.postgres() {
		return b.adopt(x, t)
	}
	return x
}

// adopt gives a quoted literal, a parameter or NULL the type t, without its limits. A literal that cannot be read is reported, and
// becomes NULL.
func (b *binder) adopt(x operand, t row.Type) operand {
	if x.bad() || x.known().Kind != row.Unknown {
		return x
	}
	t = pgUnlimited(t)
	if x.inferred != nil {
		x.inferred(t)
	}
	if !x.quoted {
		return operand{Compiled{Type: t, Eval: x.Eval, Constant: x.Constant}, x.e}
	}
	if b.poll(); !b.hold(x.e, 0) {
		return operand{constant(t, null), x.e}
	}
	v, err := b.pgReader(t, b.scope.Times)(x.Eval(nil))
	b.checkRounding(x, t, v)
	b.hold(x.e, int64(len(v.Text)))
	if coded, ok := errors.AsType[*syntax.Error](err); ok {
		b.refuseAs(coded.Code, x.e, "%s", coded.Message)
	} else if err != nil {
		b.refuseAs(SQLState(err.Error()), x.e, "%s cannot be read as %s: %v", shown(x.e), pgtext.TypeName(t), err)
	} else if b.checkLiteral(&t, x.Eval(nil).Text); b.scope.Literal != nil {
		b.scope.Literal(x.e.Position(), x.Eval(nil).Text, t, v)
	}
	return operand{constant(t, v), x.e}
}

// pgUnlimited returns t without a precision or length, and text for no type.
func pgUnlimited(t row.Type) row.Type {
	switch t.Kind {
	case row.Unknown:
		return typeVarchar
	case row.Decimal:
		return pgNumeric
	case row.Array:
		t.Element = new(pgUnlimited(*t.Element))
	}
	t.RoundTo = 0
	t.Rules = t.Rules.Unlimited()
	return pgWithoutLength(t)
}

// pgWithoutLength drops the length of varchar(n), which only a cast has.
func pgWithoutLength(t row.Type) row.Type {
	if t.Postgres, _, _ = strings.Cut(t.Postgres, "("); t.Element != nil {
		t.Element = new(pgWithoutLength(*t.Element))
	}
	return t
}
