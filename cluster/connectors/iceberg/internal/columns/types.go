package columns

import (
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// The columns that the sink adds.
const (
	Key       = "ms_key"
	Partition = "ms_partition"
	Offset    = "ms_offset"
	Timestamp = "ms_timestamp"
)

// IsOwn reports whether the sink adds the column with a name.
func IsOwn(column string) bool {
	return column == Key || column == Partition || column == Offset || column == Timestamp
}

// NameOf returns the name of the column for a field of a row.
func NameOf(field string) string {
	switch strings.ToLower(field) {
	case "_row_id", "_partition", "_file", "_pos", "_deleted", "_spec_id", "_last_updated_sequence_number": // Iceberg reserves these
		return "ms" + field
	case Key, Partition, Offset, Timestamp:
		return "source_" + field
	}
	return field
}

const (
	// docJSON is the Doc of a column whose strings are JSON.
	docJSON = "JSON"
	// docMixed is the Doc of a column of strings that takes plain JSON of any type, because its types have taken turns.
	docMixed = "text of several types"
	// fieldEmpty is true in the struct for a record whose schema has no fields, since Parquet has no empty struct. Unlike a boolean
	// column, that can gain fields.
	fieldEmpty = "ms_empty"
	// nameVariableDecimal is Debezium's, and SQL's, struct for a NUMERIC.
	nameVariableDecimal = "io.debezium.data.VariableScaleDecimal"
	// maxFields bounds the columns of a table with their parts, since an object's names may be data.
	maxFields = 2000
)

var (
	// unbounded is the type of a decimal without a declared scale. Only it rounds.
	unbounded = iceberg.Type{Kind: iceberg.Decimal, Precision: iceberg.MaxPrecision, Scale: 18}
	jsonField = iceberg.Field{Type: iceberg.Type{Kind: iceberg.String}, Doc: docJSON}

	errManyFields = fmt.Errorf("the table would have more than %d columns: if names are data, drop or flatten that field with a transform",
		maxFields)
)

// Times of day become strings, because Spark rejects a table with Iceberg's type for them.
var logicalKinds = map[string]iceberg.Kind{
	data.NameDate: iceberg.Date, data.NameDays: iceberg.Date,
	data.NameTime: iceberg.String, data.NameMilliTime: iceberg.String, data.NameMicroTime: iceberg.String, data.NameNanoTime: iceberg.String,
	data.NameMilliTimestamp: iceberg.Timestamp, data.NameMicroTimestamp: iceberg.Timestamp, data.NameNanoTimestamp: iceberg.Timestamp,
	data.NameTimestamp: iceberg.TimestampTZ, data.NameZonedTimestamp: iceberg.TimestampTZ,
}

var plainKinds = map[data.Type]iceberg.Kind{
	data.TypeInt8: iceberg.Int, data.TypeInt16: iceberg.Int, data.TypeInt32: iceberg.Int, data.TypeInt64: iceberg.Long,
	data.TypeFloat32: iceberg.Float, data.TypeFloat64: iceberg.Double, data.TypeBoolean: iceberg.Boolean,
	data.TypeString: iceberg.String, data.TypeBytes: iceberg.Binary,
}

func primitive(k iceberg.Kind) iceberg.Field { return iceberg.Field{Type: iceberg.Type{Kind: k}} }

func isTyped(f iceberg.Field) bool { return f.Type.Kind != 0 }

// listOf and mapOf return a field without a type if a part has none. Metadata keeps no Doc of their parts, so they inherit it.
func listOf(element iceberg.Field) iceberg.Field {
	if element.Name = "element"; !isTyped(element) {
		return iceberg.Field{}
	}
	return iceberg.Field{Type: iceberg.Type{Kind: iceberg.List, Fields: []iceberg.Field{element}}, Doc: element.Doc}
}

func mapOf(key, value iceberg.Field) iceberg.Field {
	if key.Name, key.Required, value.Name = "key", true, "value"; !isTyped(key) || !isTyped(value) {
		return iceberg.Field{}
	}
	return iceberg.Field{Type: iceberg.Type{Kind: iceberg.Map, Fields: []iceberg.Field{key, value}}, Doc: value.Doc}
}

// structOf leaves out the fields without a type. Parquet has no empty struct.
func structOf(fields []iceberg.Field) iceberg.Field {
	if fields = slices.DeleteFunc(fields, func(f iceberg.Field) bool { return !isTyped(f) }); len(fields) == 0 {
		return iceberg.Field{}
	}
	return iceberg.Field{Type: iceberg.Type{Kind: iceberg.Struct, Fields: fields}}
}

// declared returns the field, without a name and IDs, for the values of a schema.
func (e *evolution) declared(s *data.Schema) iceberg.Field {
	if e.budget--; s == nil || e.budget < 0 { // schemas may share their parts, so a small one can be a huge tree
		return iceberg.Field{}
	}
	switch {
	case logicalKinds[s.Name] != 0:
		return primitive(logicalKinds[s.Name])
	case s.Name == data.NameJSON:
		return jsonField
	case s.Name == change.NameNumericText || s.Name == nameVariableDecimal:
		if e.NumericAsString {
			return primitive(iceberg.String)
		}
		return iceberg.Field{Type: unbounded}
	case typed.IsDecimal(s):
		return declaredDecimal(s)
	case s.Type == data.TypeArray:
		return listOf(e.declared(s.Element))
	case s.Type == data.TypeMap:
		return mapOf(e.declared(s.Key), e.declared(s.Element))
	case isEmptyStruct(s):
		return structOf([]iceberg.Field{named(primitive(iceberg.Boolean), fieldEmpty)})
	case s.Type == data.TypeStruct:
		fields := make([]iceberg.Field, len(s.Fields))
		for i, f := range s.Fields {
			fields[i] = e.declared(f.Schema)
			fields[i].Name = f.Name
		}
		return structOf(fields)
	}
	return primitive(plainKinds[s.Type])
}

func isEmptyStruct(s *data.Schema) bool {
	return s != nil && s.Type == data.TypeStruct && len(s.Fields) == 0
}

func declaredDecimal(s *data.Schema) iceberg.Field {
	scale, _ := typed.Scale(s) // a converter has checked it
	precision, err := strconv.Atoi(s.Parameters[data.ParameterPrecision])
	if err != nil || precision < 1 {
		precision, scale = iceberg.MaxPrecision, max(scale, 0)
	}
	precision, scale = max(precision-min(scale, 0), scale), max(scale, 0)
	if precision > iceberg.MaxPrecision {
		return primitive(iceberg.String)
	}
	return iceberg.Field{Type: iceberg.Type{Kind: iceberg.Decimal, Precision: precision, Scale: scale}}
}

// floatDigits is the smallest number with more digits than programs print for a float.
var floatDigits = big.NewInt(1e17)

// inferred returns the field for a tree without a schema. A number gets the widest type of its kind, so that later ones fit too. A null,
// an empty array and an empty object reveal no type.
func (e *evolution) inferred(tree any) iceberg.Field {
	switch tree := tree.(type) {
	case bool:
		return primitive(iceberg.Boolean)
	case int8, int16, int32, int64:
		return primitive(iceberg.Long)
	case float32, float64:
		return primitive(iceberg.Double)
	case data.Decimal:
		if tree.Unscaled.CmpAbs(floatDigits) < 0 {
			return primitive(iceberg.Double)
		}
		if tree.Scale == 0 {
			return iceberg.Field{Type: iceberg.Type{Kind: iceberg.Decimal, Precision: iceberg.MaxPrecision}}
		}
		return iceberg.Field{Type: unbounded}
	case string:
		return primitive(iceberg.String)
	case []byte:
		return primitive(iceberg.Binary)
	case time.Time:
		return primitive(iceberg.TimestampTZ)
	case []any:
		if element, ok := e.inferredOfAll(tree); ok {
			return listOf(element)
		}
		return jsonField
	case data.Map:
		return jsonField
	case data.Object:
		if len(tree) > maxFields {
			e.budget = -1
			return iceberg.Field{}
		}
		fields := make([]iceberg.Field, len(tree))
		for i, m := range tree {
			fields[i] = e.inferred(m.Value)
			fields[i].Name = m.Name
		}
		return structOf(fields)
	}
	return iceberg.Field{}
}

// inferredOfAll returns false if the trees have conflicting types.
func (e *evolution) inferredOfAll(trees []any) (all iceberg.Field, ok bool) {
	for _, tree := range trees {
		var err error
		if all, err = e.merge(all, e.inferred(tree)); err != nil {
			return all, false
		}
		if len(trees)*len(all.Type.Fields) > maxValues { // the encoder rejects that, and merging all would take long
			break
		}
	}
	return all, true
}

// revealsType reports whether a tree has a value for a column.
func revealsType(tree any) bool {
	switch tree := tree.(type) {
	case []any:
		return slices.ContainsFunc(tree, revealsType)
	case data.Object:
		return slices.ContainsFunc(tree, func(m data.Member) bool { return revealsType(m.Value) })
	case data.Map:
		return slices.ContainsFunc(tree, func(e data.Entry) bool { return revealsType(e.Value) })
	}
	return tree != nil
}
