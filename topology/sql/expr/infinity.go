package expr

// An infinite date or timestamp is a very large number, which no function may compute with. Each parameter of such a type therefore
// fails for it, unless the function is known to keep it: infinity plus a day is infinity, and its month is an error.

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

var whyInfinite = reason("22008", "the date or timestamp is infinite; exclude it with isfinite")

// keepingCalls return their infinite argument if their result is a date or a timestamp. They are built with call.strict.
var keepingCalls = strings.Fields("+ - DATE_TRUNC TIMEZONE")

// unlessInfinite returns a conversion from a date or a timestamp that keeps an infinity, or fails if the other type has none.
func (fail failure) unlessInfinite(from, to row.Type, convert step) step {
	kind := from.Kind
	return func(v row.Value) row.Value {
		switch {
		case !row.IsInfinite(kind, v):
			return convert.on(v)
		case isDay(to):
			return row.Infinity(to.Kind, v.Int())
		}
		return fail(whyInfinite)
	}
}

func (b *binder) finiteDay(x operand) operand {
	if x.bad() || !isDay(x.Type) {
		return x
	}
	return b.apply(x.Type, x, b.failure(x.e).unlessInfinite(x.Type, row.Type{}, nil))
}

func (c *call) keepsInfinity() bool { return isDay(c.result) && slices.Contains(keepingCalls, c.name) }

// guardInfinity applies finiteDay to the arguments that an overload computes with.
func (c *call) guardInfinity(o *overload) {
	for i, x := range c.args {
		if isDay(o.param(i)) && !c.keepsInfinity() && c.name != "ISFINITE" {
			c.args[i] = c.finiteDay(x)
		}
	}
}

// keepingInfinity completes the function of one of keepingCalls.
func (c *call) keepingInfinity(f func(values) row.Value) func(values) row.Value {
	i := slices.IndexFunc(c.args, func(x operand) bool { return isDay(x.Type) })
	if i < 0 || !c.keepsInfinity() {
		return f
	}
	kind := c.args[i].Type.Kind
	return func(a values) row.Value {
		if row.IsInfinite(kind, a[i]) {
			return row.Infinity(c.result.Kind, a[i].Int())
		}
		return f(a)
	}
}

func pgIsFinite(c *call, a values) row.Value {
	return row.FromBool(!row.IsInfinite(c.args[0].Type.Kind, a[0]))
}
