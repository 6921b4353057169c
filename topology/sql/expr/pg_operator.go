package expr

import (
	"math"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// pgOperators has the binary operators other than comparisons and arithmetic of numbers.
var pgOperators = []map[string][]overload{pgNumberOperators, pgTimeOperators, pgTextOperators, pgArrayOperators, pgJSONOperators}

var pgNumberOperators = map[string][]overload{
	"^":  pgPower,
	"&":  pgBitwise(func(m, n int64) int64 { return m & n }),
	"|":  pgBitwise(func(m, n int64) int64 { return m | n }),
	"#":  pgBitwise(func(m, n int64) int64 { return m ^ n }),
	"<<": pgShift(func(n, by int64) int64 { return n << by }),
	">>": pgShift(func(n, by int64) int64 { return n >> by }),
}

func isArithmetic(op string) bool { return len(op) == 1 && strings.Contains("+-*/%", op) }

// operator binds every binary operator but AND and OR.
func (b *binder) operator(e *syntax.Binary, x, y operand) Compiled {
	_, compares := holds[e.Op]
	if !compares {
		b.usesFunction(e.Op, x, y)
	}
	switch {
	case compares:
		return b.comparison(e, x, y)
	case e.Op == "||" && !b.scope.postgres() && (x.Type.Kind != row.JSON || y.Type.Kind != row.JSON):
		return b.concat(e, x, y)
	case isArithmetic(e.Op) && (x.Type.Rules.Is(dbtype.Money) || y.Type.Rules.Is(dbtype.Money)):
		return b.moneyOperator(e, x, y)
	case isArithmetic(e.Op) && !b.pgRules(x, y):
		return b.arithmetic(e, b.expect(x, y.Type), b.expect(y, x.Type))
	}
	t, ok := pgCommon(x.known(), y.known())
	if t.Kind == row.Unknown && !x.quoted && !y.quoted {
		t = typeInt
	}
	if ok && pgIsNumber(t) && isArithmetic(e.Op) {
		return b.pgArithmetic(e, e.Op, x, y, t)
	}
	if e.Op == "||" && (!ok || t.Kind != row.Bytes && t.Kind != row.JSON && !t.Nested()) && pgJoinsAsText(x.known(), y.known()) {
		fail := b.failure(e)
		return b.pair(typeVarchar, b.pgCoerce(x, typeVarchar), b.pgCoerce(y, typeVarchar),
			func(u, v row.Value) row.Value { return fail.concatenated(u.Text, v.Text) })
	}
	return b.pgOverloadedOperator(e, x, y)
}

func pgJoinsAsText(x, y row.Type) bool {
	return x.Kind != row.Array && y.Kind != row.Array && (texts.fits(x) || texts.fits(y))
}

func (b *binder) pgOverloadedOperator(e *syntax.Binary, x, y operand) Compiled {
	var overloads []overload
	for _, table := range pgOperators {
		overloads = append(overloads, table[e.Op]...)
	}
	c := &call{binder: b, e: &syntax.Call{Pos: e.Pos}, name: e.Op, args: []operand{x, y}, fail: b.failure(e)}
	c.applyRules()
	if x.known().Kind == row.Unknown || y.known().Kind == row.Unknown { // first try the type of the other operand
		t, _ := pgCommon(x.known(), y.known())
		if o := c.choose(overloads, []row.Type{t, t}, costConversion); o != nil {
			return o.scalar(c)
		}
	}
	if o := c.choose(overloads, c.knownTypes(), costExtension); o != nil {
		return o.scalar(c)
	}
	return b.refuseAs(codeUndefined, e, "there is no operator %s %s %s; add a cast",
		pgtext.TypeName(x.known()), e.Op, pgtext.TypeName(y.known()))
}

// pgOperandType returns the type in which an operator computes, given the common type t of its operands.
func pgOperandType(x, y operand, t row.Type) row.Type {
	if t.Postgres == "float4" && x.known().Kind != row.Unknown && y.known().Kind != row.Unknown && x.Type.Kind != y.Type.Kind {
		return typeDouble
	}
	return t
}

func (b *binder) pgArithmetic(at syntax.Expr, op string, x, y operand, t row.Type) Compiled {
	t = pgNumbers[pgRank(pgNumbers, pgOperandType(x, y, t))]
	x, y = b.adopt(x, t), b.adopt(y, t)
	var result operand
	switch fail := b.failure(at); t.Kind {
	case row.Numeric:
		return b.pair(t, x, y, pgNumericOperation(op, fail))
	case row.Double:
		result = operand{b.pair(typeDouble, b.pgCoerce(x, t), b.pgCoerce(y, t), pgFloatOperation(op[0], fail)), at}
	default:
		result = operand{b.pair(row.Of(t.Kind), x, y, wholeOperation(op, t.Kind, fail)), at}
	}
	return b.pgCoerce(result, t).Compiled // narrows to real or smallint
}

var pgNumericOperations = map[string]func(m, n numeric.Number) numeric.Number{
	"+": numeric.Number.Add, "-": numeric.Number.Sub, "*": numeric.Number.Mul, "/": numeric.Number.Div, "%": numeric.Number.Mod,
	"DIV": numeric.Number.Quo,
}

// pgNumericOperation accepts integers without conversion.
func pgNumericOperation(op string, fail failure) operation {
	compute, divides := pgNumericOperations[op], !strings.Contains("+-*", op)
	return func(u, v row.Value) row.Value {
		n := numberOf(v)
		if divides && n.Sign() == 0 {
			return fail(whyZero)
		}
		return fail.numeric(compute(numberOf(u), n))
	}
}

func pgFloatOperation(op byte, fail failure) operation {
	return func(u, v row.Value) row.Value {
		f, g := u.Float(), v.Float()
		switch special := !finite(f) || !finite(g); {
		case op == '+':
			return fail.float(f+g, special, true)
		case op == '-':
			return fail.float(f-g, special, true)
		case op == '*':
			return fail.float(f*g, special, f == 0 || g == 0)
		case g == 0 && !math.IsNaN(f):
			return fail(whyZero)
		case op == '/':
			return fail.float(f/g, special, f == 0 || special)
		}
		return fail.float(math.Mod(f, g), true, true)
	}
}

// pgUnary is - and ~.
func (b *binder) pgUnary(e *syntax.Unary, x operand) Compiled {
	x = b.adopt(x, typeInt)
	t, fail := x.Type, b.failure(e)
	var s step
	switch minus := e.Op == "-"; {
	case !minus && isWhole(t):
		s = func(v row.Value) row.Value { return row.FromInt(^v.Int()) }
	case minus && pgIsNumber(t):
		s = pgNegate(t, fail)
	case minus && t.Kind == row.Interval:
		s = func(v row.Value) row.Value { return fail.interval(intervalOf(v).Neg()) }
	default:
		return b.refuseAs(codeUndefined, e, "there is no operator %s %s; add a cast", e.Op, pgtext.TypeName(t))
	}
	return b.apply(t, x, s).Compiled
}

func pgNegate(t row.Type, fail failure) step {
	switch {
	case pgIsExact(t):
		return negateDecimal
	case t.Kind == row.Double:
		return func(v row.Value) row.Value { return fail.float(-v.Float(), true, true) }
	}
	return func(v row.Value) row.Value { return fail.integer(&t, -v.Int(), v.Int() != math.MinInt64) }
}

func pgBitwise(f func(m, n int64) int64) []overload {
	return pgStrict("int2|int|int8: T T -> T", func(_ *call, a values) row.Value { return row.FromInt(f(a[0].Int(), a[1].Int())) })
}

// pgShift wraps around, in both the distance and the result.
func pgShift(f func(n, by int64) int64) []overload {
	return pgStrict("int|int2|int8: T int -> T", func(c *call, a values) row.Value {
		switch {
		case c.result.Kind == row.BigInt:
			return row.FromInt(f(a[0].Int(), a[1].Int()&63))
		case c.result.Postgres == "int2":
			return row.FromInt(int64(int16(f(a[0].Int(), a[1].Int()&31))))
		}
		return row.FromInt(int64(int32(f(a[0].Int(), a[1].Int()&31))))
	})
}
