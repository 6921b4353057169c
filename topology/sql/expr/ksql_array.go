package expr

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	ksqlArrays     = &class{name: "an ARRAY", takes: ofKinds(row.Array)}
	ksqlFlatArrays = &class{name: "an ARRAY of values without parts", takes: func(t row.Type) bool {
		return t.Kind == row.Array && !t.Element.Nested()
	}}
)

var ksqlArrayFunctions = []*builtin{
	{names: "ARRAY_CONCAT", forms: "(a, b) → ARRAY", about: "The elements of both. NULL counts as empty, unless both are NULL.",
		takes: []*class{ksqlArrays, ksqlArrays}, scalar: ksqlConcatenation},
	{names: "ARRAY_CONTAINS", forms: "(array, x) → BOOLEAN",
		about: "Whether x is an element, with NULL equal to NULL. False for a NULL array.",
		takes: []*class{ksqlArrays, anything}, scalar: ksqlContains},
	{names: "ARRAY_DISTINCT", forms: "(array) → ARRAY", about: "The first occurrence of each element.",
		takes: []*class{ksqlArrays}, scalar: ksqlSetOperation},
	{names: "ARRAY_UNION", forms: "(a, b) → ARRAY", about: "The distinct elements of a, then those of b.",
		takes: []*class{ksqlArrays, ksqlArrays}, scalar: ksqlSetOperation},
	{names: "ARRAY_INTERSECT", forms: "(a, b) → ARRAY", about: "The distinct elements of a that b has too.",
		takes: []*class{ksqlArrays, ksqlArrays}, scalar: ksqlSetOperation},
	{names: "ARRAY_EXCEPT", forms: "(a, b) → ARRAY", about: "The distinct elements of a that b lacks.",
		takes: []*class{ksqlArrays, ksqlArrays}, scalar: ksqlSetOperation},
	{names: "ARRAY_JOIN", forms: "(array [, delimiter]) → VARCHAR",
		about: "The elements as text, by default with commas. NULL is written null.",
		takes: []*class{ksqlFlatArrays, texts}, optional: 1, scalar: ksqlLax(typeVarchar, ksqlJoin)},
	{names: "ARRAY_MAX", forms: "(array) → as an element", about: "The greatest element that is not NULL.",
		takes: []*class{ksqlFlatArrays}, scalar: ksqlExtreme(1)},
	{names: "ARRAY_MIN", forms: "(array) → as an element", about: "The least element that is not NULL.",
		takes: []*class{ksqlFlatArrays}, scalar: ksqlExtreme(-1)},
	{names: "ARRAY_SORT", forms: "(array [, direction]) → ARRAY", about: "The elements in the order 'ASC' or 'DESC', with NULLs last.",
		takes: []*class{ksqlFlatArrays, texts}, optional: 1, scalar: ksqlSort},
	{names: "SLICE", forms: "(array, from, to) → ARRAY",
		about: "The elements between two positions from 1, inclusive. A NULL position is open; one outside the array gives NULL.",
		takes: []*class{ksqlArrays, wholes, wholes}, scalar: func(c *call) Compiled { return ksqlLax(c.args[0].Type, ksqlSlice)(c) }},
	{names: "CUBE_EXPLODE", forms: "(array) → rows",
		about: "Each way to replace elements by NULL. At most 16 elements may be other than NULL.",
		takes: []*class{ksqlArrays}, set: ksqlCube},
}

// ksqlElement also accepts the type of NULL.
func ksqlElement(t row.Type) row.Type {
	if t.Element == nil {
		return row.Type{}
	}
	return *t.Element
}

// ksqlConcatenation is ARRAY_CONCAT and MAP_UNION.
func ksqlConcatenation(c *call) Compiled {
	t, ok := c.unify("the arguments of "+c.name, c.args)
	if c.result = t; !ok {
		return Compiled{}
	}
	return c.lax(func(c *call, a row.Row) row.Value {
		switch {
		case !a[0].Set && !a[1].Set:
			return null
		case t.Kind == row.Map:
			return c.fail.ksqlMap(packedPairs(a[0].Text + a[1].Text))
		}
		return c.fail.concatenated(a[0].Text, a[1].Text)
	})
}

func ksqlContains(c *call) Compiled {
	pair := []operand{{Column(0, ksqlElement(c.args[0].Type)), c.args[0].e}, c.args[1]}
	t, ok := c.unify("the elements and the value of "+c.name, pair)
	if !ok {
		return Compiled{}
	}
	c.args[0], c.args[1], c.result = c.pgCoerce(c.args[0], row.ArrayOf(t)), pair[1], typeBoolean
	same := step(Canonical(t))
	return c.lax(func(_ *call, a row.Row) row.Value {
		wanted := same.on(a[1])
		for _, v := range parts(a[0].Text) {
			if same.on(v) == wanted {
				return row.FromBool(true)
			}
		}
		return row.FromBool(false)
	})
}

func ksqlSetOperation(c *call) Compiled {
	t, ok := c.unify("the arguments of "+c.name, c.args)
	if !ok {
		return Compiled{}
	}
	same, intersect := step(Canonical(ksqlElement(t))), c.name == "ARRAY_INTERSECT"
	return c.strict(t, func(a values) row.Value {
		left, right := a[0].Text, a[1].Text
		if c.name == "ARRAY_UNION" {
			left, right = left+right, ""
		}
		marked := map[row.Value]bool{} // for an intersection what is still wanted, and otherwise what is not
		for _, v := range parts(right) {
			marked[same.on(v)] = true
		}
		var packed []byte
		for _, v := range parts(left) {
			if key := same.on(v); marked[key] == intersect {
				packed, marked[key] = row.AppendPacked(packed, v), !intersect
			}
		}
		return c.fail.bounded(string(packed))
	})
}

func ksqlJoin(c *call, a row.Row) row.Value {
	if !a[0].Set {
		return null
	}
	var joined []byte
	delimiter := append(a, row.FromText(","))[1].Text
	for i, v := range parts(a[0].Text) {
		if i > 0 {
			joined = append(joined, delimiter...)
		}
		if v.Set {
			joined = row.AppendText(joined, *c.args[0].Type.Element, v)
		} else {
			joined = append(joined, "null"...)
		}
		if c.tooLarge(int64(len(joined))) {
			return c.fail(whyLarge)
		}
	}
	return row.FromText(string(joined))
}

func ksqlExtreme(side int) func(*call) Compiled {
	return func(c *call) Compiled {
		t := ksqlElement(c.args[0].Type)
		return c.strict(t, func(a values) (best row.Value) {
			for _, v := range parts(a[0].Text) {
				if c.poll(); !best.Set || v.Set && side*row.Compare(t, v, best) > 0 {
					best = v
				}
			}
			return best
		})
	}
}

func ksqlSort(c *call) Compiled {
	t, directions := ksqlElement(c.args[0].Type), map[string]int{"": 1, "ASC": 1, "ASCENDING": 1, "DESC": -1, "DESCENDING": -1}
	return ksqlWithChoice(c, c.args[0].Type, "direction", directions, func(packed string, direction int) row.Value {
		all := row.FromText(packed).Parts()
		present := slices.DeleteFunc(all, func(v row.Value) bool { return !v.Set }) // this leaves NULLs at the end of all
		slices.SortFunc(present, c.polling(func(u, v row.Value) int { return direction * row.Compare(t, u, v) }))
		return row.Pack(all...)
	})
}

func ksqlSlice(_ *call, a row.Row) row.Value {
	all := a[0].Parts()
	from, to := cmp.Or(a[1], row.FromInt(1)).Int(), cmp.Or(a[2], row.FromInt(int64(len(all)))).Int()
	if !a[0].Set || from < 1 || from-1 > to || to > int64(len(all)) {
		return null
	}
	return row.Pack(all[from-1 : to]...)
}

const ksqlMaxCube = 16

// ksqlCube counts in binary, with a bit for each element that is not NULL.
func ksqlCube(c *call) Set {
	c.result = c.args[0].Type
	return c.strictSet(func(args row.Row) func(row.Row) bool {
		present, next := 0, 0
		for _, v := range parts(args[0].Text) {
			if v.Set {
				present++
			}
		}
		if present > ksqlMaxCube {
			c.fail("the array has more than 16 elements that are not NULL")
			return noRows
		}
		return func(out row.Row) bool {
			if next == 1<<present {
				return false
			}
			var packed []byte
			bit := present
			for _, v := range parts(args[0].Text) {
				if v.Set {
					if bit--; next>>bit&1 == 0 {
						v = null
					}
				}
				packed = row.AppendPacked(packed, v)
			}
			out[0], next = row.FromText(string(packed)), next+1
			return true
		}
	})
}
