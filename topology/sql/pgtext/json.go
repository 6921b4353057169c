package pgtext

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/jsonb"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var errJSONShape = sqlstate.Define("22P02", "the JSON does not have the shape of the type")

// JSON returns the text of to_jsonb(v). NULL is null.
func JSON(t row.Type, v row.Value, zone *time.Location) string {
	if !v.Set {
		return "null"
	}
	switch t.Kind {
	case row.Boolean, row.Int, row.BigInt, row.Decimal, row.Numeric, row.JSON:
		return string(row.AppendText(nil, t, v))
	case row.Double:
		if n, err := numeric.Parse(string(Append(nil, t, v, nil))); err == nil {
			return n.String()
		}
	case row.Timestamp:
		return jsonb.Quote(string(appendTimestamp(nil, t, v, zone, true)))
	case row.Array:
		text := append(make([]byte, 0, 128), '[')
		for element, rest, ok := row.Next(v.Text); ok; element, rest, ok = row.Next(rest) {
			if text = append(text, JSON(*t.Element, element, zone)...); rest != "" {
				text = append(text, ", "...)
			}
		}
		return string(append(text, ']'))
	case row.Map, row.Struct:
		var members []jsonb.Member
		all := v.Parts()
		for i, part := range all {
			if i < len(t.Fields) {
				members = append(members, jsonb.Member{Name: t.Fields[i].Name, Value: JSON(t.Part(i), part, zone)})
			} else if i%2 == 1 {
				members = append(members, jsonb.Member{Name: all[i-1].Text, Value: JSON(t.Part(i), part, zone)})
			}
		}
		return jsonb.Object(members)
	}
	return jsonb.Quote(string(Append(nil, t, v, zone)))
}

// FromJSON is the reverse of JSON. doc is the text of a row.JSON. Missing fields of a STRUCT are NULL. The error is an *Error.
func FromJSON(t row.Type, doc string, zone *time.Location) (row.Value, error) {
	var docs []string
	switch kind := jsonb.KindOf(doc); {
	case kind == jsonb.KindNull:
		return row.Value{}, nil
	case t.Kind == row.JSON:
		return row.FromText(doc), nil
	case !t.Nested():
		return Parse(t, jsonb.Text(doc), zone)
	case t.Kind == row.Array && kind == jsonb.KindArray:
		docs = jsonb.Elements(doc)
	case t.Kind == row.Array || kind != jsonb.KindObject:
		return row.Value{}, errJSONShape
	default:
		docs = objectParts(t, jsonb.Members(doc))
	}
	var packed []byte
	for i, doc := range docs {
		part, err := FromJSON(t.Part(i), doc, zone)
		if err != nil {
			return row.Value{}, err
		}
		if packed = row.AppendPacked(packed, part); len(packed) > maxNestedBytes {
			return row.Value{}, errLarge
		}
	}
	return row.FromText(string(packed)), nil
}

// objectParts arranges members as the parts of a MAP or STRUCT.
func objectParts(t row.Type, members []jsonb.Member) (docs []string) {
	if t.Kind == row.Map {
		slices.SortFunc(members, func(a, b jsonb.Member) int { return strings.Compare(a.Name, b.Name) })
		for _, m := range members {
			docs = append(docs, jsonb.Quote(m.Name), m.Value)
		}
		return docs
	}
	exact, folded := map[string]string{}, map[string]string{}
	for _, m := range members {
		exact[m.Name], folded[strings.ToLower(m.Name)] = m.Value, m.Value
	}
	for _, f := range t.Fields {
		docs = append(docs, cmp.Or(exact[f.Name], folded[strings.ToLower(f.Name)]))
	}
	return docs
}
