package capture

import (
	"math/big"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Special is the result of Column.Parse for a value that the column's schema cannot hold, such as the decimal NaN.
type Special struct {
	Text string // as the database writes it; never a user's text
	Tree any    // its substitute under the schema; nil means null, with a note for the real value
	Null bool   // the database's way to write no value, so it is null in plain JSON too
}

// Array is the result of Column.Parse for an array that has Bounds or a Special. Its elements are flattened.
type Array struct {
	Bounds   [][2]int // nil: one dimension, from 1
	Elements []any
}

// resolve converts a result of Parse to a tree and a note. Plain JSON has no schema to satisfy, so its tree holds as much as it
// can.
func resolve(parsed any, s *data.Schema, plain bool) (tree any, note change.Note) {
	switch v := parsed.(type) {
	case Special:
		if v.Tree == nil {
			note.Text = v.Text
		}
		if plain && !v.Null {
			return v.Text, note
		}
		return v.Tree, note
	case string:
		if plain && s.Name == data.NameJSON {
			note.Text = jsonNote(v)
		}
	case []any:
		if plain && s.Element.Name == data.NameJSON {
			return resolve(Array{Elements: v}, s, plain)
		}
	case Array:
		note.Bounds = v.Bounds
		for i, element := range v.Elements {
			var own change.Note
			v.Elements[i], own = resolve(element, s.Element, plain)
			if own.Text != "" {
				if note.Elements == nil {
					note.Elements = map[int]string{}
				}
				note.Elements[i] = own.Text
			}
		}
		if plain && len(v.Bounds) > 1 && s.Element.Name != data.NameJSON {
			return nested(v.Elements, v.Bounds[1:], s.Element), note
		}
		return v.Elements, note
	}
	return parsed, note
}

// jsonNote returns "" if the embedded JSON is unambiguous.
func jsonNote(text string) string {
	switch text = strings.TrimSpace(text); {
	case text == "null":
		return change.JSONNull
	case strings.HasPrefix(text, `"`) && strings.ContainsAny(text, "{["):
		return change.JSONString
	}
	return ""
}

// nested groups elements by the inner dimensions. No schema is that deep, so each element gets the type that its JSON is parsed
// as.
func nested(elements []any, inner [][2]int, s *data.Schema) []any {
	for i, element := range elements {
		if tree, err := data.ParseJSON(data.AppendJSON(nil, data.Value{Schema: s, Tree: element})); err == nil {
			elements[i] = tree
		}
	}
	for d := len(inner) - 1; d >= 0; d-- {
		var groups []any
		for size := max(1, inner[d][1]-inner[d][0]+1); len(elements) > 0; elements = elements[min(size, len(elements)):] {
			groups = append(groups, elements[:min(size, len(elements))])
		}
		elements = groups
	}
	return elements
}

// unavailable returns Debezium's placeholder for a value that was not sent. An array of numbers holds the placeholder's bytes.
func unavailable(s *data.Schema, plain bool) (tree any, note change.Note) {
	if tree = markOf(s); tree != nil {
		return tree, note
	}
	note.Text = change.Unavailable
	if plain {
		return change.Unavailable, note
	}
	if s.Type != data.TypeArray {
		return nil, note
	}
	var elements []any
	for _, c := range []byte(change.Unavailable) {
		elements = append(elements, numberOf(c, s.Element))
	}
	return elements, note
}

func markOf(s *data.Schema) any {
	switch {
	case s.Type == data.TypeString:
		return change.Unavailable
	case s.Type == data.TypeBytes && s.Name == "":
		return []byte(change.Unavailable)
	case s.Type == data.TypeArray && markOf(s.Element) != nil:
		return []any{markOf(s.Element)}
	}
	return nil
}

func numberOf(c byte, s *data.Schema) any {
	switch {
	case s.Name == data.NameDecimal:
		return data.Decimal{Unscaled: big.NewInt(int64(c)), Scale: scaleOf(s)}
	case strings.HasPrefix(s.Name, kafkaNames):
		return nil
	}
	return map[data.Type]any{
		data.TypeInt16: int16(c), data.TypeInt32: int32(c), data.TypeInt64: int64(c), data.TypeFloat32: float32(c), data.TypeFloat64: float64(c),
		data.TypeBoolean: c&1 != 0,
	}[s.Type]
}
