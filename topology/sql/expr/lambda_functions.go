package expr

import (
	"github.com/millstream-io/millstream/topology/sql/row"
)

// lambdaFunctions is filled by init, because binding a lambda refers back to the list of all functions.
var lambdaFunctions []*builtin

func init() {
	lambdaFunctions = []*builtin{
		{names: "TRANSFORM", forms: "(array, x => y) → ARRAY; (map, (k, v) => key, (k, v) => value) → MAP",
			about: "Replaces each element or entry. It fails for a new key that is NULL or occurs twice.",
			takes: []*class{collections, lambdas, lambdas}, optional: 1, scalar: lambdaTransform},
		{names: "FILTER", forms: "(array, x => condition) → ARRAY; (map, (k, v) => condition) → MAP",
			about: "The elements or entries for which the condition is true.",
			takes: []*class{collections, lambdas}, scalar: lambdaFilter},
		{names: "REDUCE", forms: "(array, state, (s, x) => next) → as state; (map, state, (s, k, v) => next) → as state",
			about: "Folds the elements or entries into the state. A NULL collection leaves the state as it is.",
			takes: []*class{collections, anything, lambdas}, scalar: lambdaReduce},
	}
	addNames(lambdaFunctions)
}

// entryTypes returns the types of an element of an ARRAY, or of a key and a value of a MAP.
func entryTypes(t row.Type) []row.Type {
	if t.Kind == row.Map {
		return []row.Type{typeVarchar, *t.Element}
	}
	return []row.Type{ksqlElement(t)}
}

func lambdaTransform(c *call) Compiled {
	if isMap := c.args[0].Type.Kind == row.Map; isMap != (len(c.args) == 3) {
		return c.refuseAs(codeUndefined, c.e, "TRANSFORM takes one lambda for an ARRAY, and two for a MAP: for its keys and its values")
	} else if isMap {
		return lambdaTransformMap(c)
	}
	l := c.lambda(1, entryTypes(c.args[0].Type)...)
	return c.rebuilt(row.ArrayOf(l.body.Type), l, func(packed []byte, _ row.Row, result row.Value) []byte {
		return row.AppendPacked(packed, result)
	})
}

func lambdaFilter(c *call) Compiled {
	l := c.lambda(1, entryTypes(c.args[0].Type)...)
	c.condition("FILTER", l.body)
	return c.rebuilt(c.args[0].Type, l, func(packed []byte, entry row.Row, result row.Value) []byte {
		if !result.True() {
			return packed
		}
		return row.AppendPacked(packed, entry...)
	})
}

// rebuilt makes a collection of what add appends for each entry of the first argument, given the lambda's result.
func (c *call) rebuilt(t row.Type, l lambda, add func(packed []byte, entry row.Row, result row.Value) []byte) Compiled {
	if l.body.bad() {
		return Compiled{}
	}
	return Compiled{Type: t, Eval: func(r row.Row) row.Value {
		var packed []byte
		v := c.args[0].Eval(r)
		if !v.Set || !l.each(r, v.Text, 0, func(extended, entry row.Row) bool {
			packed = add(packed, entry, l.body.Eval(extended))
			return !c.tooLarge(int64(len(packed))) || c.fail(whyLarge).Set
		}) {
			return null
		}
		return row.FromText(string(packed))
	}}
}

func lambdaTransformMap(c *call) Compiled {
	types := entryTypes(c.args[0].Type)
	key, value := c.lambda(1, types...), c.lambda(2, types...)
	if anyBad(key.body, value.body) {
		return Compiled{}
	}
	if x := key.body; !texts.fits(x.Type) {
		return c.refuseAs(codeMismatch, x.e, "the keys of a MAP are VARCHAR, not %s%s", x.Type, castHint(shown(x.e), x.Type, typeVarchar))
	}
	both, t := key, row.MapOf(value.body.Type)
	both.cost += value.cost
	both.body.Eval = func(r row.Row) row.Value { return row.Pack(key.body.Eval(r), value.body.Eval(r)) }
	unsorted := c.rebuilt(t, both, func(packed []byte, _ row.Row, entry row.Value) []byte { return append(packed, entry.Text...) })
	return c.apply(t, operand{unsorted, c.e}, func(v row.Value) row.Value {
		sorted := c.fail.ksqlMap(packedPairs(v.Text))
		if sorted.Set && len(sorted.Text) < len(v.Text) {
			return c.fail("two entries have the same new key")
		}
		return sorted
	}).Compiled
}

func lambdaReduce(c *call) Compiled {
	t := c.args[1].Type
	bind := func() lambda { return c.lambda(2, append([]row.Type{t}, entryTypes(c.args[0].Type)...)...) }
	l := bind()
	if wider, ok := c.scope.Common(t, l.body.Type); ok && !l.body.bad() && !wider.Equal(t) { // as for a sum of DOUBLEs from 0
		if t = wider; t.Kind == row.Decimal {
			t.Precision = row.MaxPrecision
		}
		l = bind()
	}
	if l.body.bad() {
		return Compiled{}
	}
	if _, ok := c.scope.Common(t, l.body.Type); !ok {
		return c.refuseAs(codeMismatch, l.body.e, "the state of REDUCE is %s, and its lambda returns %s", t, l.body.Type)
	}
	first, next := c.pgCoerce(c.args[1], t), c.pgCoerce(l.body, t)
	return Compiled{Type: t, Eval: func(r row.Row) row.Value {
		state := first.Eval(r)
		if !state.Set || !l.each(r, c.args[0].Eval(r).Text, 1, func(extended, parameters row.Row) bool {
			parameters[0] = state
			state = next.Eval(extended)
			return true
		}) {
			return null
		}
		return state
	}}
}
