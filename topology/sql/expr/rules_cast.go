package expr

import (
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// collate is x COLLATE name.
func (b *binder) collate(e *syntax.Cast) Compiled {
	x := b.adopt(b.bind(e.X), typeVarchar)
	if !x.bad() && x.Type.Kind != row.Varchar && x.Type.Kind != row.Array {
		return b.refuse(e, "COLLATE takes text, not %s; write it after a column or an expression", x.Type)
	}
	x.Type = collated(compared(x.Type), e.Type.Rules.Collation)
	return x.Compiled
}

// ruledStep returns the conversions that the rules of a type decide. It reports false for all others.
func (c pgConverter) ruledStep(from, to row.Type) (_ step, ok bool) {
	switch source, target := from.Rules, to.Rules; {
	case source.Equal(target):
	case source.IsReal() && !target.IsReal():
		from.Rules = nil
		next, ok := c.step(from, to)
		return step(nearestReal).then(next), ok
	case source.Is(dbtype.Char) && target.Is(dbtype.Char):
		return printed(from).then(c.limit(to)), true
	case source.Is(dbtype.Money) && pgIsNumber(to):
		return step(c.fail.amount).then(c.number(pgNumeric, to)), true
	case target.Is(dbtype.Money) && pgIsNumber(from):
		return c.number(from, pgNumeric).then(c.fail.money), true
	case source.Is(dbtype.Inet) && to.Kind == row.Varchar && !target.Is(dbtype.Inet, dbtype.Money) && to.Postgres != "uuid":
		return step(func(v row.Value) row.Value {
			p, err := dbtype.ParseAddress(v.Text, dbtype.Inet)
			if target.Is(dbtype.CIDR) {
				p = p.Masked()
			}
			return c.fail.unless(row.FromText(dbtype.FormatAddress(p, dbtype.CIDR)), err) // also its text has the mask
		}).then(c.limit(to)), true
	case source.Is(dbtype.UUID) && to.Postgres == "uuid":
		return printed(from), true
	}
	return nil, false
}

// isParsed reports whether a VARCHAR type accepts only some texts.
func isParsed(t row.Type) bool {
	return t.Postgres == "uuid" || t.Rules.Is(dbtype.Money, dbtype.Inet, dbtype.CIDR)
}

// printed returns the output function of a VARCHAR, or nil if it prints as it is held.
func printed(t row.Type) step {
	if !t.Rules.Is(dbtype.Char, dbtype.UUID, dbtype.Money, dbtype.Inet, dbtype.CIDR) {
		return nil
	}
	return func(v row.Value) row.Value { return row.FromText(t.Rules.Printed(v.Text)) }
}

// amount converts money to a NUMERIC.
func (fail failure) amount(v row.Value) row.Value {
	cents, err := dbtype.ParseMoney(v.Text)
	return fail.unless(row.FromText(numeric.New(cents, 2).String()), err)
}

// money converts a NUMERIC to money.
func (fail failure) money(v row.Value) row.Value {
	cents, ok := numberOf(v).Round(2).Unscaled()
	if !ok {
		return fail(whyOverflow)
	}
	return row.FromText(dbtype.FormatMoney(cents))
}

// moneyOperator binds arithmetic in which an operand is money.
func (b *binder) moneyOperator(e *syntax.Binary, x, y operand) Compiled {
	if e.Op == "*" && y.Type.Rules.Is(dbtype.Money) {
		x, y = y, x
	}
	adds, fail := e.Op == "+" || e.Op == "-", b.failure(e)
	if e.Op == "*" {
		y = b.adopt(y, typeDouble)
	}
	x, y = b.adopt(x, y.Type), b.adopt(y, x.Type)
	cents := func(o operand) operand {
		return b.apply(typeBigInt, o, func(v row.Value) row.Value {
			n, err := dbtype.ParseMoney(v.Text)
			return fail.unless(row.FromInt(n), err)
		})
	}
	var result Compiled
	switch both := y.Type.Rules.Is(dbtype.Money); {
	case !x.Type.Rules.Is(dbtype.Money) || e.Op == "%":
		return b.pgOverloadedOperator(e, x, y) // for its error
	case both && e.Op == "/":
		return b.pgArithmetic(e, e.Op, cents(x), cents(y), typeDouble)
	case both && adds:
		result = b.pgArithmetic(e, e.Op, cents(x), cents(y), typeBigInt)
	case !adds && isWhole(y.Type):
		result = b.pgArithmetic(e, e.Op, cents(x), y, typeBigInt)
	case !adds && pgIsNumber(y.Type):
		result = b.pgArithmetic(e, e.Op, cents(x), y, typeDouble)
	default:
		return b.pgOverloadedOperator(e, x, y)
	}
	format := func(v row.Value) row.Value { return row.FromText(dbtype.FormatMoney(v.Int())) }
	return b.apply(x.Type, b.pgCoerce(operand{result, e}, typeBigInt), format).Compiled
}

// moneySum is SUM of money.
func moneySum(c *call) accumulator {
	money := c.args[0].Type
	c.args[0], c.result = c.pgCoerce(c.args[0], pgNumeric), pgNumeric
	a := pgSum(false)(c)
	sum := a.result
	a.typ, a.result = money, func(state row.Row) row.Value { return step(c.fail.money).on(sum(state)) }
	return a
}
