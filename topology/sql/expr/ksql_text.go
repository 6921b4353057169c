package expr

import (
	"slices"

	"github.com/google/uuid"

	"github.com/millstream-io/millstream/topology/sql/row"
)

var ksqlTextFunctions = []*builtin{
	{names: "ELT", forms: "(n, text, …) → VARCHAR", about: "The nth text, from 1, or NULL.",
		takes: []*class{wholes, texts}, optional: 1, repeats: true, scalar: ksqlLax(typeVarchar, func(_ *call, a row.Row) row.Value {
			if n := a[0].Int(); n >= 1 && n < int64(len(a)) {
				return a[n]
			}
			return null
		})},
	{names: "FIELD", forms: "(wanted, text, …) → INT", about: "The position of wanted among the texts, from 1; 0 if it is absent or NULL.",
		takes: []*class{texts}, repeats: true, scalar: ksqlLax(typeInt, func(_ *call, a row.Row) row.Value {
			return row.FromInt(int64(slices.IndexFunc(a[1:], func(v row.Value) bool { return v.Set && v == a[0] })) + 1)
		})},
	{names: "REGEXP_EXTRACT_ALL", forms: "(pattern, text [, group]) → ARRAY<VARCHAR>", about: "Each match, or a group of each.",
		takes: []*class{texts, texts, wholes}, optional: 1, scalar: ksqlExtractAll},
	{names: "UUID", forms: "([bytes]) → VARCHAR", about: "A random UUID of version 4, or 16 bytes as a UUID.",
		takes: []*class{ksqlBytes}, optional: 1, volatile: true, scalar: ksqlUUID},
}

func ksqlExtractAll(c *call) Compiled {
	compiled := c.withRegexp(0, func(m *matcher, a values) row.Value {
		group, most := a[2].Int(), maxRegexpPlaces/(m.re.NumSubexp()+1)
		if group < 0 || group > int64(m.re.NumSubexp()) {
			return c.fail("the regular expression has no such group")
		}
		found := m.findAll(a[1].Text, most+1)
		if len(found) > most {
			return c.fail("the regular expression matches too often")
		}
		var packed []byte
		for _, places := range found {
			v := null
			if from := places[2*group]; from >= 0 {
				v = row.FromText(a[1].Text[from:places[2*group+1]])
			}
			packed = row.AppendPacked(packed, v)
		}
		return c.fail.bounded(string(packed))
	})
	compiled.Type = row.ArrayOf(typeVarchar)
	return compiled
}

func ksqlUUID(c *call) Compiled {
	if len(c.args) == 0 {
		return Compiled{Type: typeVarchar, Eval: func(row.Row) row.Value { return row.FromText(uuid.NewString()) }}
	}
	return c.strict(typeVarchar, func(a values) row.Value {
		id, err := uuid.FromBytes([]byte(a[0].Text))
		if err != nil {
			return c.fail("a UUID has 16 bytes")
		}
		return row.FromText(id.String())
	})
}
