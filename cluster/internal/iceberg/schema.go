package iceberg

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// Kind is a type without its parameters.
type Kind uint8

// The kinds of format version 2.
const (
	Boolean Kind = iota + 1
	Int
	Long
	Float
	Double
	Decimal
	Date
	Time
	Timestamp
	TimestampTZ
	String
	UUID
	Fixed
	Binary
	Struct
	List
	Map
)

// MaxPrecision is the most digits of a decimal.
const MaxPrecision = 38

var kindNames = [...]string{
	"", "boolean", "int", "long", "float", "double", "decimal", "date", "time", "timestamp", "timestamptz", "string", "uuid", "fixed",
	"binary", "struct", "list", "map",
}

// Type is the type of a column, or of a part of one.
type Type struct {
	Kind             Kind
	Precision, Scale int     // of a Decimal
	Length           int     // of a Fixed, in bytes
	Fields           []Field // of a Struct; "element" of a List; "key" and "value" of a Map
}

// Field is a column, or a part of one. Files refer to it by its ID, which is unique in its table and never used again.
type Field struct {
	ID       int    `json:"id"`
	Name     string `json:"name"`
	Required bool   `json:"required"`
	Type     Type   `json:"type"`
	Doc      string `json:"doc,omitempty"`
}

// Schema is one version of a table's columns.
type Schema struct {
	ID          int     `json:"schema-id"`
	Fields      []Field `json:"fields"`
	Identifiers []int   `json:"identifier-field-ids,omitempty"`
}

// IsNested reports whether the type has Fields.
func (t Type) IsNested() bool { return t.Kind >= Struct }

// String returns the name that Iceberg gives a primitive type, and a nested type with the types of its parts.
func (t Type) String() string {
	switch t.Kind {
	case Decimal:
		return fmt.Sprintf("decimal(%d, %d)", t.Precision, t.Scale)
	case Fixed:
		return fmt.Sprintf("fixed[%d]", t.Length)
	case List:
		return fmt.Sprintf("list<%s>", t.Fields[0].Type)
	case Map:
		return fmt.Sprintf("map<%s, %s>", t.Fields[0].Type, t.Fields[1].Type)
	}
	return kindNames[t.Kind]
}

// nestedJSON is the JSON of a struct, a list or a map.
type nestedJSON struct {
	Type            string   `json:"type"`
	Fields          *[]Field `json:"fields,omitempty"`
	ElementID       int      `json:"element-id,omitempty"`
	Element         *Type    `json:"element,omitempty"`
	ElementRequired *bool    `json:"element-required,omitempty"`
	KeyID           int      `json:"key-id,omitempty"`
	Key             *Type    `json:"key,omitempty"`
	ValueID         int      `json:"value-id,omitempty"`
	Value           *Type    `json:"value,omitempty"`
	ValueRequired   *bool    `json:"value-required,omitempty"`
}

// MarshalJSON follows appendix C of the specification.
func (t Type) MarshalJSON() ([]byte, error) {
	n := nestedJSON{Type: kindNames[t.Kind]}
	switch f := t.Fields; t.Kind {
	case Struct:
		n.Fields = new(append([]Field{}, f...))
	case List:
		n.ElementID, n.Element, n.ElementRequired = f[0].ID, &f[0].Type, &f[0].Required
	case Map:
		n.KeyID, n.Key, n.ValueID, n.Value, n.ValueRequired = f[0].ID, &f[0].Type, f[1].ID, &f[1].Type, &f[1].Required
	default:
		return json.Marshal(t.String())
	}
	return json.Marshal(n)
}

// UnmarshalJSON rejects the types of later format versions.
func (t *Type) UnmarshalJSON(text []byte) error {
	var name string
	if json.Unmarshal(text, &name) == nil {
		return t.parsePrimitive(name)
	}
	var n nestedJSON
	if err := json.Unmarshal(text, &n); err != nil {
		return err
	}
	isTrue := func(b *bool) bool { return b != nil && *b }
	switch {
	case n.Type == "struct" && n.Fields != nil:
		*t = Type{Kind: Struct, Fields: *n.Fields}
	case n.Type == "list" && n.Element != nil:
		*t = Type{Kind: List, Fields: []Field{{ID: n.ElementID, Name: "element", Required: isTrue(n.ElementRequired), Type: *n.Element}}}
	case n.Type == "map" && n.Key != nil && n.Value != nil:
		*t = Type{Kind: Map, Fields: []Field{
			{ID: n.KeyID, Name: "key", Required: true, Type: *n.Key},
			{ID: n.ValueID, Name: "value", Required: isTrue(n.ValueRequired), Type: *n.Value},
		}}
	default:
		return errors.New("a nested type is no complete struct, list or map")
	}
	return nil
}

// maxFixedBytes keeps a schema from making every value huge.
const maxFixedBytes = 1 << 20

func (t *Type) parsePrimitive(name string) error {
	*t = Type{}
	if _, err := fmt.Sscanf(name, "decimal(%d,%d)", &t.Precision, &t.Scale); err == nil {
		if t.Precision >= 1 && t.Precision <= MaxPrecision && t.Scale >= 0 && t.Scale <= MaxPrecision {
			t.Kind = Decimal
		}
	} else if _, err := fmt.Sscanf(name, "fixed[%d]", &t.Length); err == nil {
		if t.Length >= 1 && t.Length <= maxFixedBytes {
			t.Kind = Fixed
		}
	} else if k := Kind(max(0, slices.Index(kindNames[:Struct], name))); k != Decimal && k != Fixed {
		*t = Type{Kind: k}
	}
	if t.Kind == 0 {
		return fmt.Errorf("%.40q is no type of format version 2", name)
	}
	return nil
}

// MarshalJSON adds the member "type".
func (s Schema) MarshalJSON() ([]byte, error) {
	type plain Schema
	s.Fields = append([]Field{}, s.Fields...)
	return json.Marshal(struct {
		Type string `json:"type"`
		plain
	}{"struct", plain(s)})
}

// Path returns the indexes that lead through structs to the field with an ID, and that field. It returns false for an unknown ID, and
// for one inside a list or a map.
func (s Schema) Path(id int) (path []int, f Field, ok bool) { return pathIn(s.Fields, id) }

func pathIn(fields []Field, id int) ([]int, Field, bool) {
	for i, f := range fields {
		if f.ID == id {
			return []int{i}, f, true
		}
		if f.Type.Kind == Struct {
			if rest, found, ok := pathIn(f.Type.Fields, id); ok {
				return append([]int{i}, rest...), found, true
			}
		}
	}
	return nil, Field{}, false
}

// LastID returns the highest ID of the fields and their parts.
func LastID(fields []Field) (last int) {
	for _, f := range fields {
		last = max(last, f.ID, LastID(f.Type.Fields))
	}
	return last
}

// checkFields rejects a field without a type.
func checkFields(fields []Field) error {
	for _, f := range fields {
		if f.Type.Kind == 0 {
			return fmt.Errorf("the field %.100q has no type", f.Name)
		}
		if err := checkFields(f.Type.Fields); err != nil {
			return err
		}
	}
	return nil
}
