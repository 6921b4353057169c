package expr

import (
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// condition reports whether x is a BOOLEAN or NULL, and records an error if not.
func (b *binder) condition(what string, x operand) bool {
	if x.bad() {
		return false
	}
	if x.Type.Kind != row.Boolean && x.Type.Kind != row.Unknown {
		b.refuse(x.e, "%s takes a BOOLEAN, not %s; write a comparison, such as %s IS NOT NULL", what, x.Type, shown(x.e))
		return false
	}
	return true
}

func (b *binder) not(e *syntax.Unary) Compiled {
	x := b.expect(b.bind(e.X), typeBoolean)
	if !b.condition("NOT", x) {
		return Compiled{}
	}
	return b.apply(typeBoolean, x, func(v row.Value) row.Value { return row.FromBool(!v.True()) }).Compiled
}

// junction is AND or OR. The right side is not evaluated if the left one decides, so it can guard a division.
func (b *binder) junction(e *syntax.Binary, x, y operand) Compiled {
	if xOK, yOK := b.condition(e.Op, x), b.condition(e.Op, y); !xOK || !yOK {
		return Compiled{}
	}
	left, right, decides := x.Eval, y.Eval, e.Op == "OR"
	return b.fold(typeBoolean, func(r row.Row) row.Value {
		u := left(r)
		if u.Set && u.True() == decides {
			return u
		}
		if v := right(r); u.Set || v.True() == decides {
			return v
		}
		return null
	}, x, y)
}

func (b *binder) isNull(e *syntax.IsNull) Compiled {
	x := b.bind(e.X)
	if x.bad() {
		return Compiled{}
	}
	if rules := x.Type.Rules; rules != nil && rules.Composite {
		b.usesFunction("IS NULL", x)
	}
	return b.fold(typeBoolean, func(r row.Row) row.Value { return row.FromBool(!x.Eval(r).Set) }, x)
}

const caseResults = "the results of CASE"

// choice is CASE. Only the branch that is taken is evaluated.
func (b *binder) choice(e *syntax.Case) Compiled {
	x := operand{constant(typeBoolean, row.FromBool(true)), e}
	if e.Operand != nil {
		x = b.bind(e.Operand)
	}
	var tests, results []operand
	for _, w := range e.Whens {
		test := b.bind(w.If)
		if e.Operand == nil {
			test = b.expect(test, typeBoolean)
		}
		if e.Operand == nil && !b.condition("WHEN", test) {
			test.Compiled = Compiled{}
		}
		tests, results = append(tests, test), append(results, b.bind(w.Then))
	}
	otherwise := operand{constant(row.Type{}, null), e}
	if e.Else != nil {
		otherwise = b.bind(e.Else)
	}
	results = append(results, otherwise)
	matches, matched := b.matchAll(x, tests, false)
	if anyBad(results...) {
		return Compiled{}
	}
	t, ok := b.unify(caseResults, results)
	b.collation = collationOf(t) // not that of the operand
	if !ok || !matched {
		return Compiled{}
	}
	return b.fold(t, func(r row.Row) row.Value {
		v := x.Eval(r)
		for i := range matches {
			if order, known := matches[i].with(b, v, r); known && order == 0 {
				return results[i].Eval(r)
			}
		}
		return results[len(matches)].Eval(r)
	}, append(append(tests, results...), x)...)
}

func coalesce(c *call) Compiled {
	t, ok := c.unify("the arguments of "+c.name, c.args)
	if !ok {
		return Compiled{}
	}
	return c.fold(t, func(r row.Row) row.Value {
		for i := range c.args {
			if v := c.args[i].Eval(r); v.Set {
				return v
			}
		}
		return null
	}, c.args...)
}

func nullIf(c *call) Compiled {
	x := c.args[0]
	m, ok := c.match(c.e, x, c.args[1], false)
	if !ok {
		return Compiled{}
	}
	return c.fold(x.Type, func(r row.Row) row.Value {
		v := x.Eval(r)
		if order, known := m.with(c.binder, v, r); known && order == 0 {
			return null
		}
		return v
	}, c.args...)
}

// extreme is GREATEST for 1 and LEAST for -1.
func extreme(side int) func(*call) Compiled {
	return func(c *call) Compiled {
		t, ok := c.unify("the arguments of "+c.name, c.args)
		if !ok {
			return Compiled{}
		}
		order := pgOrder(t)
		return c.fold(t, func(r row.Row) (best row.Value) {
			for i := range c.args {
				v := c.args[i].Eval(r)
				if c.reading(len(v.Text) + len(best.Text)); v.Set && (!best.Set || order(v, best) == side) {
					best = v
				}
			}
			return best
		}, c.args...)
	}
}
