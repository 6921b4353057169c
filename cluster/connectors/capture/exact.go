package capture

import (
	"math/big"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Special is what Column.Parse makes of a value that the column's schema cannot hold, such as the decimal NaN.
type Special struct {
	Text string // as the database writes it; never a user's text
	Tree any    // what stands for it under the schema; nil: null, and a note tells the rest
	Null bool   // it is the database's way to say none, so it is null in plain JSON too
}

// Array is what Column.Parse makes of an array that has Bounds or a Special. Its elements come one after the other.
type Array struct {
	Bounds   [][2]int // nil: one dimension, from 1
	Elements []any
}

// resolve makes the tree and the note of what Parse has made. Plain JSON has no schema to obey, so there the tree says what it can.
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
			if v.Elements[i], own = resolve(element, s.Element, plain); own.Text != "" {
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

// jsonNote is empty where JSON that is written as itself cannot be mistaken.
func jsonNote(text string) string {
	switch text = strings.TrimSpace(text); {
	case text == "null":
		return change.JSONNull
	case strings.HasPrefix(text, `"`) && strings.ContainsAny(text, "{["):
		return change.JSONString
	}
	return ""
}

// nested groups elements by the inner dimensions. No schema reaches so deep, so each becomes what its JSON is read as.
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

// unavailable stands for a value that was not sent: Debezium's mark, which an array of numbers has as its bytes.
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
