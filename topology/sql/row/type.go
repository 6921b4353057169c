package row

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
)

// Kind is a type without its parameters. Its text is its name in SQL.
type Kind string

// The kinds, and how a Value holds each. A TIME, TIMESTAMP or INTERVAL also has its SubMillis in Text, unless they are 0.
const (
	Unknown   Kind = ""          // of the literal NULL, which fits every type
	Boolean   Kind = "BOOLEAN"   // Num is 0 or 1
	Int       Kind = "INT"       // Num, as an int64 that fits 32 bits
	BigInt    Kind = "BIGINT"    // Num, as an int64
	Double    Kind = "DOUBLE"    // Num, the bits of a float64
	Decimal   Kind = "DECIMAL"   // Text, as "-0.50": exactly Scale digits after the point, no "+", no "-0"
	Varchar   Kind = "VARCHAR"   // Text
	Bytes     Kind = "BYTES"     // Text
	Date      Kind = "DATE"      // Num, days since 1970
	Time      Kind = "TIME"      // Num, milliseconds since midnight
	Timestamp Kind = "TIMESTAMP" // Num, milliseconds since 1970, UTC
	Array     Kind = "ARRAY"     // Text, the packed elements
	Map       Kind = "MAP"       // Text, packed: a key, its value, and so on, in the order of the keys; keys are VARCHAR
	Struct    Kind = "STRUCT"    // Text, the packed fields in their order

	Numeric  Kind = "NUMERIC"  // Text, as a Decimal, but each value has its own scale: "1.0" equals "1.00"
	Interval Kind = "INTERVAL" // Num, milliseconds; Text, the packed months and days, or empty if both are 0
	JSON     Kind = "JSON"     // Text, as PostgreSQL prints a jsonb
)

// MaxPrecision is the maximum number of digits of a DECIMAL.
const MaxPrecision = 38

// Type is the type of a column or an expression. It is immutable.
type Type struct {
	Kind      Kind     `json:"kind"`
	Precision int      `json:"precision,omitempty"` // of a Decimal
	Scale     int      `json:"scale,omitempty"`     // of a Decimal
	Element   *Type    `json:"element,omitempty"`   // of an Array; the values of a Map
	Fields    []Column `json:"fields,omitempty"`    // of a Struct

	// Postgres names the PostgreSQL type where that is not the kind's usual one, such as int2, oid or regclass. Equal ignores it.
	Postgres string `json:"postgres,omitempty"`
	// Rules says how a database compares and prints the values, where that is not as the kind does: a collation, the labels of an
	// enum, and so on. It may be nil. Compare follows it, and Equal ignores it.
	//
	// Unstable: only the engine sets and reads it.
	Rules *dbtype.Rules `json:"rules,omitempty"`

	// Micros says that a column's TIME, TIMESTAMP or INTERVAL has microseconds. Without it, ParseText and formats truncate to
	// milliseconds. Equal ignores it.
	Micros bool `json:"micros,omitempty"`
	// Millis marks a column without Micros within a query that computes microseconds. Equal ignores it.
	//
	// Unstable: it is for the planner.
	Millis bool `json:"millis,omitempty"`
	// RefusesDayFirst makes a text for which BeginsWithDay holds an ErrDayFirst. Equal ignores it.
	//
	// Unstable: it is for the engine.
	RefusesDayFirst bool `json:"-"`
	// RoundTo is the unit in microseconds to which a cast or an INSERT rounds, such as 1000 for timestamp(3), or 0. Equal ignores it.
	//
	// Unstable: it is for the planner.
	RoundTo int32 `json:"round_to,omitempty"`
}

// Column is a name with a type: a column of a row, or a field of a struct.
type Column struct {
	Name string `json:"name"`
	Type Type   `json:"type"`
}

// Of returns the type of a kind that has no parameters.
func Of(k Kind) Type { return Type{Kind: k} }

// ArrayOf returns ARRAY<element>.
func ArrayOf(element Type) Type { return Type{Kind: Array, Element: &element} }

// MapOf returns MAP<VARCHAR, value>.
func MapOf(value Type) Type { return Type{Kind: Map, Element: &value} }

// Equal reports whether two types are the same. Names of fields match case-insensitively.
func (t Type) Equal(u Type) bool {
	if t.Kind != u.Kind || t.Precision != u.Precision || t.Scale != u.Scale || t.Element != nil && !t.Element.Equal(*u.Element) {
		return false
	}
	return slices.EqualFunc(t.Fields, u.Fields, func(a, b Column) bool { return strings.EqualFold(a.Name, b.Name) && a.Type.Equal(b.Type) })
}

// Nested reports whether values of the type hold other values.
func (t Type) Nested() bool { return t.Kind == Array || t.Kind == Map || t.Kind == Struct }

// String returns the type in SQL syntax.
func (t Type) String() string {
	switch t.Kind {
	case Unknown:
		return "NULL"
	case Decimal:
		return fmt.Sprintf("DECIMAL(%d, %d)", t.Precision, t.Scale)
	case Array:
		return "ARRAY<" + t.Element.String() + ">"
	case Map:
		return "MAP<VARCHAR, " + t.Element.String() + ">"
	case Struct:
		fields := make([]string, len(t.Fields))
		for i, f := range t.Fields {
			fields[i] = "`" + strings.ReplaceAll(f.Name, "`", "``") + "` " + f.Type.String()
		}
		return "STRUCT<" + strings.Join(fields, ", ") + ">"
	}
	return string(t.Kind)
}
