package expr

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var (
	pgArrayCat = pgLax("anyarray anyarray -> anyarray", func(c *call, a row.Row) row.Value {
		if !a[0].Set && !a[1].Set {
			return null
		}
		return c.fail.concatenated(a[0].Text, a[1].Text)
	})
	pgArrayAppend = pgLax("anyarray anyelement -> anyarray", func(c *call, a row.Row) row.Value {
		return c.fail.bounded(a[0].Text + row.Pack(a[1]).Text)
	})
	pgArrayPrepend = pgLax("anyelement anyarray -> anyarray", func(c *call, a row.Row) row.Value {
		return c.fail.bounded(row.Pack(a[0]).Text + a[1].Text)
	})
)

var pgArrayOperators = map[string][]overload{
	"||": slices.Concat(pgArrayCat, pgArrayAppend, pgArrayPrepend),
	"@>": pgArrayHas(allOf), "<@": pgSwapped(pgArrayHas(allOf)), "&&": pgArrayHas(anyOf),
}

var pgArrayFunctions = []*builtin{
	{names: "CARDINALITY", forms: "(array) → INT", about: "The number of elements, of all dimensions.",
		overloads: pgStrict("anyarray -> int", func(c *call, a values) row.Value {
			return row.FromInt(countParts(flattened(c.args[0].Type, a[0]).Text))
		})},
	{names: "ARRAY_LENGTH", forms: "(array [, dimension]) → INT", about: "The number of elements; with a dimension, NULL in place of 0.",
		overloads: slices.Concat(pgBound(func(first, last int64) int64 { return last - first + 1 }),
			pgStrict("anyarray -> int", func(_ *call, a values) row.Value { return row.FromInt(countParts(a[0].Text)) }))},
	{names: "ARRAY_LOWER", forms: "(array, dimension) → INT", about: "The first subscript, or NULL.",
		overloads: pgBound(func(first, _ int64) int64 { return first })},
	{names: "ARRAY_UPPER", forms: "(array, dimension) → INT", about: "The last subscript, or NULL.",
		overloads: pgBound(func(_, last int64) int64 { return last })},
	{names: "ARRAY_APPEND", forms: "(array, x) → ARRAY", about: "Adds x at the end. A NULL array is empty.", overloads: pgArrayAppend},
	{names: "ARRAY_PREPEND", forms: "(x, array) → ARRAY", about: "Adds x at the start. A NULL array is empty.", overloads: pgArrayPrepend},
	{names: "ARRAY_CAT", forms: "(array, array) → ARRAY", about: "The elements of both. A NULL array is empty.", overloads: pgArrayCat},
	{names: "ARRAY_SLICE", forms: "(array, from, to) → ARRAY", about: "The same as array[from:to].",
		overloads: pgStrict("anyarray int int -> anyarray", func(c *call, a values) row.Value {
			first, last := pgBounds(c.args[0].Type, a[0], 1)
			from, to := max(a[1].Int(), first), min(a[2].Int(), last)
			if from > to {
				return row.Pack()
			}
			return row.Pack(a[0].Parts()[from-first : to-first+1]...)
		})},
	{names: "ARRAY_POSITION", forms: "(array, x [, from]) → INT", about: "The first subscript of x, which may be NULL; or else NULL.",
		overloads: pgArraySearch("anyarray anyelement int? -> int", func(c *call, a row.Row, equal func(row.Value) bool) row.Value {
			return partAt(c.subscriptsOf(a, equal), 0)
		})},
	{names: "ARRAY_POSITIONS", forms: "(array, x) → ARRAY<INT>", about: "All subscripts of x, which may be NULL.",
		overloads: pgArraySearch("anyarray anyelement -> int[]", func(c *call, a row.Row, equal func(row.Value) bool) row.Value {
			return c.fail.bounded(c.subscriptsOf(a, equal))
		})},
	{names: "ARRAY_REMOVE", forms: "(array, x) → ARRAY", about: "Removes each x, which may be NULL.",
		overloads: pgArraySearch("anyarray anyelement -> anyarray", func(_ *call, a row.Row, equal func(row.Value) bool) row.Value {
			return row.Pack(slices.DeleteFunc(a[0].Parts(), equal)...)
		})},
	{names: "ARRAY_REPLACE", forms: "(array, old, new) → ARRAY", about: "Replaces each old with new. Both may be NULL.",
		overloads: pgArraySearch("anyarray anyelement anyelement -> anyarray", pgArrayReplace)},
	{names: "ARRAY_TO_STRING", forms: "(array, delimiter [, null]) → VARCHAR",
		about:     "Joins the elements. NULL is skipped, or written as null.",
		overloads: pgBuilt("anyarray text text? -> text", pgArrayToString)},
	{names: "STRING_TO_ARRAY", forms: "(text, delimiter [, null]) → ARRAY<VARCHAR>",
		about:     "The parts between delimiters, or for NULL the characters. Parts equal to null become NULL.",
		overloads: pgLax("text text text? -> text[]", pgStringToArray)},
	{names: "STRING_TO_TABLE", forms: "(text, delimiter [, null]) → rows", about: "The elements of STRING_TO_ARRAY.",
		overloads: pgSet("text text text? -> text[]", func(c *call) Set { return c.elementsOf(c.lax(pgStringToArray)) })},
	{names: "NUM_NULLS", forms: "(x, …) → INT", about: "The number of arguments that are NULL.", overloads: pgCountSet(false)},
	{names: "NUM_NONNULLS", forms: "(x, …) → INT", about: "The number of arguments that are not NULL.", overloads: pgCountSet(true)},
}

func pgCountSet(set bool) []overload {
	return pgLax("any any* -> int", func(_ *call, args row.Row) row.Value {
		return row.FromInt(int64(len(slices.DeleteFunc(args, func(v row.Value) bool { return v.Set != set }))))
	})
}

func (fail failure) array(elements row.Row) row.Value {
	packed := make([]byte, 0, 128)
	for i := 0; i < len(elements) && len(packed) <= MaxResultBytes; i++ {
		packed = row.AppendPacked(packed, elements[i])
	}
	return fail.bounded(string(packed))
}

// flattened returns the innermost elements of an array of arrays, which PostgreSQL sees as one array of several dimensions.
func flattened(t row.Type, array row.Value) row.Value {
	for ; t.Element.Kind == row.Array; t = *t.Element {
		var packed strings.Builder
		for _, inner := range parts(array.Text) {
			packed.WriteString(inner.Text)
		}
		array.Text = packed.String()
	}
	return array
}

func (b *binder) flatten(x operand) operand {
	t := x.Type
	if t.Element.Kind != row.Array {
		return x
	}
	for t.Element.Kind == row.Array {
		t = *t.Element
	}
	return b.apply(t, x, func(v row.Value) row.Value { return flattened(x.Type, v) })
}

func pgUnnest(c *call) Set {
	if c.name == "UNNEST" && c.scope.postgres() {
		c.args[0] = c.flatten(c.args[0])
	}
	return c.elementsOf(c.args[0].Compiled)
}

// pgIndex is a subscript of an array, where there is no counting from the end, or of a JSON value.
func (b *binder) pgIndex(e *syntax.Index, x, at operand) Compiled {
	if x.Type.Kind != row.Array {
		return b.pair(pgJSON, b.pgCoerce(x, pgJSON), b.pgCoerce(at, typeVarchar), func(u, v row.Value) row.Value {
			return pgJSONValue(pgJSONPath(u.Text, row.Varchar, v))
		})
	}
	if at = b.adopt(at, typeInt); !pgIsNumber(at.Type) {
		return b.refuse(e.At, "an ARRAY is indexed by a number, not by %s; [1] is its first element", at.Type)
	}
	first, _ := pgBounds(x.Type, null, 1)
	return b.pair(*x.Type.Element, x, b.pgCoerce(at, typeInt), func(u, v row.Value) row.Value { return partAt(u.Text, v.Int()-first) })
}

// pgNameByte subscripts a value of the type name, which PostgreSQL keeps as 64 bytes that are numbered from 0.
func pgNameByte(name, at row.Value) row.Value {
	switch i := at.Int(); {
	case i < 0 || i >= 64:
		return null
	case i >= int64(len(name.Text)):
		return row.FromText("")
	case name.Text[i] >= 0x80:
		return row.FromText(`\` + strconv.FormatInt(int64(name.Text[i]), 8))
	default:
		return row.FromText(name.Text[i : i+1])
	}
}

// isRowConstructor recognizes ROW(a, b), whose fields the parser names f1, f2 and so on.
func isRowConstructor(e *syntax.Construct) bool {
	for i, name := range e.Names {
		if name.Text != "f"+strconv.Itoa(i+1) {
			return false
		}
	}
	return e.Kind == row.Struct
}

func pgBound(f func(first, last int64) int64) []overload {
	return pgStrict("anyarray int -> int", func(c *call, a values) row.Value {
		if first, last := pgBounds(c.args[0].Type, a[0], a[1].Int()); first <= last {
			return row.FromInt(f(first, last))
		}
		return null
	})
}

// pgArrayHas counts the elements of the second array that the first has.
func pgArrayHas(holds func(found, n int64) bool) []overload {
	return pgBuilt("anyarray anyarray -> bool", func(c *call) Compiled {
		x, y := c.flatten(c.args[0]), c.flatten(c.args[1])
		key := pgCanonical(*x.Type.Element)
		return c.pair(typeBoolean, x, y, func(u, v row.Value) row.Value {
			has, found := map[row.Value]bool{}, int64(0)
			for _, element := range parts(u.Text) {
				has[key.on(element)] = element.Set
			}
			for _, element := range parts(v.Text) {
				if has[key.on(element)] {
					found++
				}
			}
			return row.FromBool(holds(found, countParts(v.Text)))
		})
	})
}

// pgArraySearch defines a function that looks for its second argument in its first. NULL equals NULL there.
func pgArraySearch(signature string, f func(c *call, args row.Row, equal func(row.Value) bool) row.Value) []overload {
	return pgBuilt(signature, func(c *call) Compiled {
		key := pgCanonical(c.args[1].Type)
		return c.lax(func(c *call, args row.Row) row.Value {
			if !args[0].Set {
				return null
			}
			wanted := key.on(args[1])
			return f(c, args, func(v row.Value) bool { return key.on(v) == wanted })
		})
	})
}

// subscriptsOf returns packed subscripts. It stops when they exceed MaxResultBytes.
func (c *call) subscriptsOf(args row.Row, equal func(row.Value) bool) string {
	var found []byte
	first, _ := pgBounds(c.args[0].Type, null, 1)
	for i, v := range parts(args[0].Text) {
		if at := first + int64(i); equal(v) && (len(args) < 3 || at >= args[2].Int()) {
			if found = row.AppendPacked(found, row.FromInt(at)); len(found) > MaxResultBytes {
				break
			}
		}
	}
	return string(found)
}

func pgArrayReplace(c *call, args row.Row, equal func(row.Value) bool) row.Value {
	all := args[0].Parts()
	for i, v := range all {
		if equal(v) {
			all[i] = args[2]
		}
	}
	return c.fail.array(all)
}

func pgArrayToString(c *call) Compiled {
	c.args[0] = c.flatten(c.args[0])
	output := pgConverter{c.binder, c.fail}.output(*c.args[0].Type.Element)
	return c.lax(func(c *call, args row.Row) row.Value {
		if !args[0].Set || !c.fail.printable(&c.args[0].Type, args[0]) {
			return null
		}
		all, ofNull := args[0].Parts(), append(args, null)[2]
		for i, v := range all {
			all[i] = cmp.Or(output.on(v), ofNull)
		}
		return c.joined(all, args[1])
	})
}

func pgStringToArray(c *call, args row.Row) row.Value {
	if args[0].Text == "" { // NULL, or the empty array
		return args[0]
	}
	all := strings.SplitSeq(args[0].Text, args[1].Text)
	if args[1] == row.FromText("") {
		all = slices.Values([]string{args[0].Text})
	}
	var packed []byte
	for part := range all {
		v := row.FromText(part)
		if len(args) == 3 && v == args[2] {
			v = null
		}
		if packed = row.AppendPacked(packed, v); len(packed) > MaxResultBytes {
			return c.fail(whyLarge)
		}
	}
	return c.fail.bounded(string(packed))
}
