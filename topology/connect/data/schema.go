package data

import "strconv"

// Type is the type of a value. The comment of each constant names its Go type in a tree. For every type, nil is null.
type Type uint8

// The types of Kafka Connect.
const (
	TypeInt8    Type = iota + 1 // int8
	TypeInt16                   // int16
	TypeInt32                   // int32; time.Time for Date and Time
	TypeInt64                   // int64; time.Time for Timestamp
	TypeFloat32                 // float32
	TypeFloat64                 // float64
	TypeBoolean                 // bool
	TypeString                  // string
	TypeBytes                   // []byte; Decimal for a decimal
	TypeArray                   // []any
	TypeMap                     // Map
	TypeStruct                  // Object, with one member for each field and in their order
)

var typeNames = [...]string{
	"", "int8", "int16", "int32", "int64", "float32", "float64", "boolean", "string", "bytes", "array", "map", "struct",
}

// String returns the name of the type in the settings of transforms.
func (t Type) String() string {
	if t == 0 || int(t) >= len(typeNames) {
		return "type " + strconv.Itoa(int(t))
	}
	return typeNames[t]
}

// Logical names of Kafka Connect. A time.Time is in UTC, and has whole milliseconds.
const (
	NameDecimal   = "org.apache.kafka.connect.data.Decimal"   // TypeBytes, with the parameter ParameterScale
	NameDate      = "org.apache.kafka.connect.data.Date"      // TypeInt32: midnight of the day
	NameTime      = "org.apache.kafka.connect.data.Time"      // TypeInt32: on 1970-01-01
	NameTimestamp = "org.apache.kafka.connect.data.Timestamp" // TypeInt64
)

// Logical names of Debezium, for values that Kafka's logical types cannot hold. In a tree they have the plain Go type of their
// Type.
const (
	NameDays           = "io.debezium.time.Date"           // TypeInt32: days since 1970
	NameMicroTime      = "io.debezium.time.MicroTime"      // TypeInt64: microseconds since midnight
	NameMilliTimestamp = "io.debezium.time.Timestamp"      // TypeInt64: milliseconds since 1970, without a zone
	NameMicroTimestamp = "io.debezium.time.MicroTimestamp" // TypeInt64: microseconds since 1970, without a zone
	NameZonedTimestamp = "io.debezium.time.ZonedTimestamp" // TypeString: RFC 3339
	NameMilliTime      = "io.debezium.time.Time"           // TypeInt32: milliseconds since midnight
	NameNanoTime       = "io.debezium.time.NanoTime"       // TypeInt64: nanoseconds since midnight
	NameNanoTimestamp  = "io.debezium.time.NanoTimestamp"  // TypeInt64: nanoseconds since 1970, without a zone
	NameJSON           = "io.debezium.data.Json"           // TypeString
	NameUUID           = "io.debezium.data.Uuid"           // TypeString
)

// Parameters of a decimal.
const (
	ParameterScale     = "scale"
	ParameterPrecision = "connect.decimal.precision" // may be missing
)

// Schema describes a value.
type Schema struct {
	Type       Type
	Optional   bool
	Default    any // nil: none
	Name       string
	Version    int // 0: none
	Doc        string
	Parameters map[string]string
	Fields     []Field // of a struct
	Key        *Schema // of a map
	Element    *Schema // of an array, and the values of a map
}

// Field is a named field of a struct.
type Field struct {
	Name   string
	Schema *Schema
}

// Index returns the index of a field, or -1 if there is none.
func (s *Schema) Index(name string) int {
	for i, f := range s.Fields {
		if f.Name == name {
			return i
		}
	}
	return -1
}

// DecimalSchema returns the schema of decimals with scale digits after the point.
func DecimalSchema(scale int, optional bool) *Schema {
	return &Schema{
		Type: TypeBytes, Optional: optional, Name: NameDecimal, Version: 1, Parameters: map[string]string{ParameterScale: strconv.Itoa(scale)},
	}
}
