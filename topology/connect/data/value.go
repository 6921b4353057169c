package data

import (
	"math/big"
	"time"
)

// MaxDepth bounds the nesting of values and schemas. Code that decodes untrusted bytes rejects deeper trees.
const MaxDepth = 128

// Value is the key or the value of a record. The zero Value is null.
//
// Without a Schema, the tree has the types of JSON: nil, bool, int64, float64, string, []any and Object, and Decimal for a number
// that fits neither int64 nor float64. Sources and transforms may also use any other tree type without a Schema.
type Value struct {
	Schema *Schema
	Tree   any
}

// Object is a struct, or an object without a schema. Names are unique, and their order is kept.
type Object []Member

// Member is a name and a value in an Object.
type Member struct {
	Name  string
	Value any
}

// Get returns the value of the member with a name.
func (o Object) Get(name string) (value any, ok bool) {
	for _, m := range o {
		if m.Name == name {
			return m.Value, true
		}
	}
	return nil, false
}

// Map is a value of TypeMap.
type Map []Entry

// Entry is a key and a value in a Map.
type Entry struct{ Key, Value any }

// Decimal is Unscaled / 10^Scale. Unscaled is not nil.
type Decimal struct {
	Unscaled *big.Int
	Scale    int
}

var (
	textSchema  = &Schema{Type: TypeString, Optional: true}
	bytesSchema = &Schema{Type: TypeBytes, Optional: true}
)

// Text returns a Value of the optional type string.
func Text(s string) Value { return Value{textSchema, s} }

// Bytes returns a Value of the optional type bytes. nil is null.
func Bytes(b []byte) Value {
	if b == nil {
		return Value{Schema: bytesSchema}
	}
	return Value{bytesSchema, b}
}

// Field returns a member of a struct or an object, with its schema.
func (v Value) Field(name string) (field Value, ok bool) {
	o, _ := v.Tree.(Object)
	if field.Tree, ok = o.Get(name); ok && v.Schema != nil {
		if i := v.Schema.Index(name); i >= 0 {
			field.Schema = v.Schema.Fields[i].Schema
		}
	}
	return field, ok
}

// Time returns the instant, in UTC, of a value of any logical date or time type. A time of day is on 1970-01-01.
func (v Value) Time() (t time.Time, ok bool) {
	var name string
	if v.Schema != nil {
		name = v.Schema.Name
	}
	switch tree := v.Tree.(type) {
	case time.Time:
		return tree.UTC(), true
	case int32:
		switch name {
		case NameDays:
			return time.Unix(int64(tree)*24*60*60, 0).UTC(), true
		case NameMilliTime:
			return time.UnixMilli(int64(tree)).UTC(), true
		}
	case int64:
		switch name {
		case NameMilliTimestamp:
			return time.UnixMilli(tree).UTC(), true
		case NameMicroTime, NameMicroTimestamp:
			return time.UnixMicro(tree).UTC(), true
		case NameNanoTime, NameNanoTimestamp:
			return time.Unix(0, tree).UTC(), true
		}
	case string:
		if name == NameZonedTimestamp {
			t, err := time.Parse(time.RFC3339Nano, tree)
			return t.UTC(), err == nil
		}
	}
	return time.Time{}, false
}
