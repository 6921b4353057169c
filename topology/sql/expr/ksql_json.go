package expr

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var ksqlJSONFunctions = []*builtin{
	{names: "IS_JSON_STRING", forms: "(text) → BOOLEAN", about: "Whether the text is JSON. False for NULL.",
		takes: []*class{texts}, scalar: ksqlLax(typeBoolean, func(_ *call, a row.Row) row.Value {
			return row.FromBool(json.Valid([]byte(a[0].Text)))
		})},
	{names: "TO_JSON_STRING", forms: "(x) → VARCHAR", about: "Any value as JSON, with times in ISO 8601. NULL becomes the text null.",
		takes: []*class{anything}, scalar: ksqlLax(typeVarchar, func(c *call, a row.Row) row.Value {
			if !c.printableArguments(a) {
				return null
			}
			return c.fail.bounded(string(row.AppendJSON(nil, c.args[0].Type, a[0])))
		})},
	{names: "JSON_ARRAY_CONTAINS", forms: "(json, x) → BOOLEAN", about: "Whether the text is a JSON array with the element x. Never NULL.",
		takes: []*class{texts, scalars}, scalar: ksqlLax(typeBoolean, ksqlJSONContains)},
	{names: "JSON_CONCAT", forms: "(json, …) → VARCHAR",
		about: "Merges objects, where later members win. Otherwise concatenates arrays, taking any other value as one element.",
		takes: []*class{texts}, repeats: true, scalar: ksqlLax(typeVarchar, ksqlJSONConcat)},
	{names: "JSON_ITEMS", forms: "(json) → ARRAY<VARCHAR>", about: "The elements of an array, each as JSON; NULL for other values.",
		takes:  []*class{texts},
		scalar: ksqlOfJSON('[', row.ArrayOf(typeVarchar), func(d ksqlDocument) row.Value { return row.FromText(string(d.elements)) })},
	{names: "JSON_KEYS", forms: "(json) → ARRAY<VARCHAR>", about: "The names of an object's members; NULL for other values.",
		takes:  []*class{texts},
		scalar: ksqlOfJSON('{', row.ArrayOf(typeVarchar), func(d ksqlDocument) row.Value { return row.Pack(d.names...) })},
	{names: "JSON_RECORDS", forms: "(json) → MAP<VARCHAR, VARCHAR>", about: "The members of an object, each as JSON; NULL for other values.",
		takes: []*class{texts}, scalar: ksqlOfJSON('{', row.MapOf(typeVarchar), func(d ksqlDocument) row.Value {
			entries := make([]row.Entry, len(d.names))
			for i, name := range d.names {
				entries[i] = row.Entry{Key: name.Text, Value: d.values[i]}
			}
			return row.PackMap(entries)
		})},
}

const ksqlWhyNoJSON = "the text is no JSON"

// ksqlDocument is the top level of a JSON text. Unlike a jsonb, it keeps the order of members and the spelling of numbers.
type ksqlDocument struct {
	text          string         // without white space
	elements      []byte         // of an array, packed
	names, values row.Row        // of an object
	index         map[string]int // of names
}

func ksqlParseJSON(text string) (d ksqlDocument, ok bool) {
	var compact bytes.Buffer
	if json.Compact(&compact, []byte(text)) != nil {
		return d, false
	}
	d.text = compact.String()
	switch p := jsonscan.New(d.text); p.Peek() {
	case '[':
		for more := p.Open(']'); more; more = p.More(']') {
			d.elements = row.AppendPacked(d.elements, row.FromText(p.Value(1)))
		}
		return d, !p.Failed()
	case '{':
		for more := p.Open('}'); more; more = p.More('}') {
			d.set(p.Name(), row.FromText(p.Value(1)))
		}
		return d, !p.Failed()
	}
	return d, true
}

func (d *ksqlDocument) set(name string, v row.Value) {
	if at, ok := d.index[name]; ok {
		d.values[at] = v
		return
	}
	if d.index == nil {
		d.index = map[string]int{}
	}
	d.index[name] = len(d.names)
	d.names, d.values = append(d.names, row.FromText(name)), append(d.values, v)
}

func ksqlOfJSON(bracket byte, t row.Type, f func(ksqlDocument) row.Value) func(*call) Compiled {
	return ksqlStrict(t, func(fail failure, a values) row.Value {
		switch d, ok := ksqlParseJSON(a[0].Text); {
		case !ok:
			return fail(ksqlWhyNoJSON)
		case d.text[0] == bracket:
			return fail.bounded(f(d).Text)
		}
		return null
	})
}

func ksqlJSONContains(c *call, a row.Row) row.Value {
	d, ok := ksqlParseJSON(a[0].Text)
	t := c.args[1].Type
	wanted := string(row.AppendJSON(nil, t, a[1]))
	isWanted := func(element row.Value) bool {
		switch {
		case element.Text[0] == '"' && t.Kind == row.Varchar:
			return row.FromText(jsonText(element.Text)) == a[1]
		case a[1].Set && (t.Kind == row.Double || pgIsExact(t)):
			x, err := strconv.ParseFloat(element.Text, 64)
			y, unreadable := strconv.ParseFloat(wanted, 64)
			return err == nil && unreadable == nil && x == y
		}
		return element.Text == wanted
	}
	for _, element := range parts(string(d.elements)) {
		if ok && isWanted(element) {
			return row.FromBool(true)
		}
	}
	return row.FromBool(false)
}

func ksqlJSONConcat(c *call, a row.Row) row.Value {
	if slices.Contains(a, null) {
		return null
	}
	var merged ksqlDocument
	var elements []string
	onlyObjects := true
	for _, v := range a {
		c.poll()
		d, ok := ksqlParseJSON(v.Text)
		switch {
		case !ok:
			return c.fail(ksqlWhyNoJSON)
		case d.text[0] != '[':
			elements = append(elements, d.text)
		case d.text != "[]":
			elements = append(elements, d.text[1:len(d.text)-1])
		}
		onlyObjects = onlyObjects && d.text[0] == '{'
		for i, name := range d.names {
			merged.set(name.Text, d.values[i])
		}
	}
	if !onlyObjects {
		return c.fail.bounded("[" + strings.Join(elements, ",") + "]")
	}
	members := make([]string, len(merged.names))
	for i, name := range merged.names {
		members[i] = string(row.AppendQuoted(nil, name.Text)) + ":" + merged.values[i].Text
	}
	return c.fail.bounded("{" + strings.Join(members, ",") + "}")
}
