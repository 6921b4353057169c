package expr

import (
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/topology/sql/internal/jsonb"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var pgJSONOperators = map[string][]overload{
	"->":  pgJSONPart("jsonb text; jsonb int", false, pgJSONStep),
	"->>": pgJSONPart("jsonb text; jsonb int", true, pgJSONStep),
	"#>":  pgJSONPart("jsonb text[]", false, pgJSONPath),
	"#>>": pgJSONPart("jsonb text[]", true, pgJSONPath),
	"@>":  pgJSONContains,
	"<@":  pgSwapped(pgJSONContains),
	"?":   pgJSONHas("jsonb text -> bool", anyOf),
	"?|":  pgJSONHas("jsonb text[] -> bool", anyOf),
	"?&":  pgJSONHas("jsonb text[] -> bool", allOf),
	"||":  pgStrict("jsonb jsonb -> jsonb", func(c *call, a values) row.Value { return c.fail.json(jsonb.Concat(a[0].Text, a[1].Text)) }),
	"-":   pgStrict("text|int|text[]: jsonb T -> jsonb", pgJSONDelete),
	"#-":  pgStrict("jsonb text[] -> jsonb", pgJSONSet),
}

var pgJSONFunctions = []*builtin{
	{names: "TO_JSONB TO_JSON ROW_TO_JSON ARRAY_TO_JSON", forms: "(x) → JSON", about: "Any value as JSON.",
		overloads: pgJSONBuilder("any", func(c *call, args row.Row) row.Value {
			if !args[0].Set || !c.printableArguments(args) {
				return null
			}
			return c.fail.json(pgtext.JSON(c.args[0].Type, args[0], c.scope.Zone))
		})},
	{names: "JSONB_BUILD_OBJECT JSON_BUILD_OBJECT", forms: "(key, x, …) → JSON", about: "An object of the pairs, including NULL.",
		overloads: pgJSONBuilder("any*", func(c *call, args row.Row) row.Value {
			if len(args)%2 != 0 {
				return c.fail("the last key has no value")
			}
			return c.jsonObject(args, c.fail.json)
		})},
	{names: "JSONB_BUILD_ARRAY JSON_BUILD_ARRAY", forms: "(x, …) → JSON", about: "An array of the arguments, including NULL.",
		overloads: pgJSONBuilder("any*", func(c *call, args row.Row) row.Value {
			if !c.printableArguments(args) {
				return null
			}
			elements := make([]string, len(args))
			for i, v := range args {
				elements[i] = pgtext.JSON(c.args[i].Type, v, c.scope.Zone)
			}
			return c.fail.json(jsonb.Array(elements))
		})},
	{names: "JSONB_TYPEOF JSON_TYPEOF", forms: "(json) → VARCHAR", about: "object, array, string, number, boolean or null.",
		overloads: pgStrict("jsonb -> text", func(_ *call, a values) row.Value { return row.FromText(jsonb.KindOf(a[0].Text).String()) })},
	{names: "JSONB_ARRAY_LENGTH JSON_ARRAY_LENGTH", forms: "(json) → INT", about: "The length of an array, which may also be given as text.",
		overloads: pgBuilt("jsonb|text: T -> int", pgJSONLength)},
	{names: "JSONB_EXTRACT_PATH JSON_EXTRACT_PATH", forms: "(json, key, …) → JSON", about: "The value at a path, as json #> path.",
		overloads: pgJSONPart("jsonb text text*", false, pgJSONPath)},
	{names: "JSONB_EXTRACT_PATH_TEXT JSON_EXTRACT_PATH_TEXT", forms: "(json, key, …) → VARCHAR",
		about:     "The text at a path, as json #>> path.",
		overloads: pgJSONPart("jsonb text text*", true, pgJSONPath)},
	{names: "JSONB_SET", forms: "(json, path, new [, create]) → JSON", about: "Replaces the value at a path, or by default adds it.",
		overloads: pgStrict("jsonb text[] jsonb bool? -> jsonb", pgJSONSet)},
	{names: "JSONB_STRIP_NULLS JSON_STRIP_NULLS", forms: "(json) → JSON", about: "Removes the members of objects that are null.",
		overloads: pgJSONBuilder("jsonb", func(_ *call, args row.Row) row.Value { return pgJSONValue(jsonb.StripNulls(args[0].Text)) })},
	{names: "JSONB_ARRAY_ELEMENTS JSON_ARRAY_ELEMENTS", forms: "(json) → rows of value", about: "The elements of an array.",
		overloads: pgJSONElements(false)},
	{names: "JSONB_ARRAY_ELEMENTS_TEXT JSON_ARRAY_ELEMENTS_TEXT", forms: "(json) → rows of value", about: "The elements as text.",
		overloads: pgJSONElements(true)},
	{names: "JSONB_EACH JSON_EACH", forms: "(json) → rows of key, value", about: "The members of an object.", overloads: pgJSONEach(false)},
	{names: "JSONB_EACH_TEXT JSON_EACH_TEXT", forms: "(json) → rows of key, value", about: "The members as text.",
		overloads: pgJSONEach(true)},
	{names: "JSONB_OBJECT_KEYS JSON_OBJECT_KEYS", forms: "(json) → rows", about: "The keys of an object.",
		overloads: pgSet("jsonb -> text", func(c *call) Set {
			return c.jsonMembers(func(out row.Row, m jsonb.Member) { out[0] = row.FromText(m.Name) })
		})},
}

func pgJSONBuilder(signature string, f func(*call, row.Row) row.Value) []overload {
	return pgBuilt(signature, func(c *call) Compiled {
		c.result = c.jsonType()
		return c.lax(f)
	})
}

// pgJSONValue returns NULL for a part that is absent.
func pgJSONValue(doc string) row.Value { return row.Value{Text: doc, Set: doc != ""} }

// jsonResult returns the type of a function that gives parts of a JSON value, and the conversion of a part.
func (c *call) jsonResult(asText bool) (row.Type, func(doc string) row.Value) {
	if !asText {
		return c.jsonType(), pgJSONValue
	}
	return typeVarchar, func(doc string) row.Value {
		if jsonb.KindOf(doc) == jsonb.KindNull {
			return null
		}
		return row.FromText(jsonb.Text(doc))
	}
}

// pgJSONPart applies part for each argument after the first.
func pgJSONPart(signatures string, asText bool, part func(doc string, k row.Kind, at row.Value) string) []overload {
	return pgBuilt(signatures, func(c *call) Compiled {
		t, result := c.jsonResult(asText)
		return c.fold(t, func(r row.Row) row.Value {
			doc := c.args[0].Eval(r).Text
			for i := 1; i < len(c.args); i++ {
				at := c.args[i].Eval(r)
				if !at.Set {
					return null
				}
				c.reading(len(doc))
				doc = part(doc, c.args[i].Type.Kind, at)
			}
			return result(doc)
		}, c.args...)
	})
}

func pgJSONStep(doc string, k row.Kind, at row.Value) string {
	switch {
	case k == row.Varchar:
		return jsonb.Field(doc, at.Text)
	case jsonb.KindOf(doc) < jsonb.KindArray && (at.Int() == 0 || at.Int() == -1): // PostgreSQL stores a scalar as an array of one
		return doc
	}
	return jsonb.Element(doc, at.Int())
}

func pgJSONPath(doc string, k row.Kind, at row.Value) string {
	for _, key := range jsonKeys(k, at) {
		if !key.Set {
			return ""
		}
		if i, err := strconv.ParseInt(key.Text, 10, 32); err == nil && jsonb.KindOf(doc) == jsonb.KindArray {
			doc = jsonb.Element(doc, i)
		} else {
			doc = jsonb.Field(doc, key.Text)
		}
	}
	return doc
}

// jsonKeys reads an argument that is a text or an array of them.
func jsonKeys(k row.Kind, v row.Value) row.Row {
	if k == row.Array {
		return v.Parts()
	}
	return row.Row{v}
}

func jsonKeySet(k row.Kind, v row.Value) map[string]bool {
	set := map[string]bool{}
	for _, key := range jsonKeys(k, v) {
		if key.Set {
			set[key.Text] = true
		}
	}
	return set
}

var pgJSONContains = pgStrict("jsonb jsonb -> bool", func(c *call, a values) row.Value {
	contains, err := jsonb.Contains(a[0].Text, a[1].Text)
	return c.fail.unless(row.FromBool(contains), err)
})

// pgJSONHas counts the keys that are names of members, or strings at the top level.
func pgJSONHas(signature string, holds func(found, n int64) bool) []overload {
	return pgStrict(signature, func(c *call, a values) row.Value {
		missing := jsonKeySet(c.args[1].Type.Kind, a[1])
		n := len(missing)
		for _, m := range jsonb.Members(a[0].Text) {
			delete(missing, m.Name)
		}
		for _, doc := range append(jsonb.Elements(a[0].Text), a[0].Text) {
			if jsonb.KindOf(doc) == jsonb.KindString {
				delete(missing, jsonb.Text(doc))
			}
		}
		return row.FromBool(holds(int64(n-len(missing)), int64(n)))
	})
}

func pgJSONDelete(c *call, a values) row.Value {
	doc, kind, by := a[0].Text, jsonb.KindOf(a[0].Text), c.args[1].Type.Kind
	switch keys := jsonKeySet(by, a[1]); {
	case kind == jsonb.KindArray && by == row.Int:
		return pgJSONSet(c, values{a[0], row.Pack(row.FromText(strconv.FormatInt(a[1].Int(), 10)))})
	case kind == jsonb.KindArray:
		listed := func(element string) bool {
			return jsonb.KindOf(element) == jsonb.KindString && keys[jsonb.Text(element)]
		}
		return row.FromText(jsonb.Array(slices.DeleteFunc(jsonb.Elements(doc), listed)))
	case kind == jsonb.KindObject && by != row.Int:
		return row.FromText(jsonb.Object(slices.DeleteFunc(jsonb.Members(doc), func(m jsonb.Member) bool { return keys[m.Name] })))
	}
	return c.fail(whyJSONKind)
}

var whyNullPath = reason("22004", "an element of the path is NULL")

// pgJSONSet deletes if it has no third argument.
func pgJSONSet(c *call, a values) row.Value {
	if jsonb.KindOf(a[0].Text) < jsonb.KindArray {
		return c.fail(whyJSONKind)
	}
	create := a[2].Set && (!a[3].Set || a[3].True())
	if !create && a[0].Text == "[]" { // PostgreSQL does not check the path then
		return a[0]
	}
	var path []string
	for _, key := range parts(a[1].Text) {
		if !key.Set {
			return c.fail(whyNullPath)
		}
		if len(path) <= 2*jsonb.MaxDepth { // no document is that deep, so more keys change nothing
			path = append(path, key.Text)
		}
	}
	doc, err := jsonb.Set(a[0].Text, path, a[2].Text, create)
	if err != nil {
		return c.fail(err.Error())
	}
	return c.fail.json(doc)
}

func pgJSONLength(c *call) Compiled {
	return c.apply(typeInt, c.pgCoerce(c.args[0], pgJSON), func(v row.Value) row.Value {
		switch {
		case jsonb.KindOf(v.Text) == jsonb.KindArray:
			return row.FromInt(jsonb.Length(v.Text))
		case c.scope.postgres():
			return c.fail(whyJSONKind)
		}
		return null
	}).Compiled
}

func pgJSONElements(asText bool) []overload {
	return pgSet("jsonb", func(c *call) Set {
		t, result := c.jsonResult(asText)
		return c.strictSet(func(args row.Row) func(row.Row) bool {
			if jsonb.KindOf(args[0].Text) != jsonb.KindArray {
				c.fail(whyJSONKind)
			}
			next := jsonb.ElementCursor(args[0].Text)
			return func(out row.Row) bool {
				doc := next()
				out[0] = result(doc)
				return doc != ""
			}
		}, row.Column{Name: "value", Type: t})
	})
}

func pgJSONEach(asText bool) []overload {
	return pgSet("jsonb", func(c *call) Set {
		t, result := c.jsonResult(asText)
		return c.jsonMembers(func(out row.Row, m jsonb.Member) { out[0], out[1] = row.FromText(m.Name), result(m.Value) },
			row.Column{Name: "key", Type: typeVarchar}, row.Column{Name: "value", Type: t})
	})
}

func (c *call) jsonMembers(write func(out row.Row, m jsonb.Member), columns ...row.Column) Set {
	return c.strictSet(func(args row.Row) func(row.Row) bool {
		if jsonb.KindOf(args[0].Text) != jsonb.KindObject {
			c.fail(whyJSONKind)
		}
		next := jsonb.MemberCursor(args[0].Text)
		return func(out row.Row) bool {
			m, ok := next()
			if ok {
				write(out, m)
			}
			return ok
		}
	}, columns...)
}
