package datafile

import (
	"slices"

	"github.com/parquet-go/parquet-go"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// DeleteFields are the columns of a position delete file, with the IDs that the specification reserves.
var DeleteFields = []iceberg.Field{
	{ID: 2147483546, Name: "file_path", Required: true, Type: iceberg.Type{Kind: iceberg.String}},
	{ID: 2147483545, Name: "pos", Required: true, Type: iceberg.Type{Kind: iceberg.Long}},
}

// The most digits of the decimals that Parquet's integers hold.
const (
	int32Digits = 9
	int64Digits = 18
)

// orderedGroup keeps the order of its fields, which a parquet.Group sorts by name.
type orderedGroup struct {
	parquet.Group
	fields []parquet.Field
}

func (g orderedGroup) Fields() []parquet.Field { return slices.Clone(g.fields) }

// groupOf returns the schema of some fields. plain has the IDs of the strings that get no dictionary.
func groupOf(fields []iceberg.Field, plain map[int]bool) parquet.Node {
	g := orderedGroup{Group: parquet.Group{}}
	for _, f := range fields {
		g.Group[f.Name] = nodeOf(f, plain)
		g.fields = append(g.fields, parquet.Group{f.Name: g.Group[f.Name]}.Fields()...)
	}
	return g
}

func nodeOf(f iceberg.Field, plain map[int]bool) parquet.Node {
	var node parquet.Node
	switch t := f.Type; t.Kind {
	case iceberg.Struct:
		node = groupOf(t.Fields, plain)
	case iceberg.List:
		node = parquet.List(nodeOf(t.Fields[0], plain))
	case iceberg.Map:
		node = parquet.Map(nodeOf(t.Fields[0], plain), nodeOf(t.Fields[1], plain))
	default:
		node = leafOf(t, plain[f.ID])
	}
	if !f.Required {
		node = parquet.Optional(node)
	}
	return parquet.FieldID(node, f.ID)
}

// leafOf follows appendix A of the specification. Strings are plain or have a dictionary, since some readers lack parquet-go's default
// encoding.
func leafOf(t iceberg.Type, isPlain bool) parquet.Node {
	switch t.Kind {
	case iceberg.Boolean:
		return parquet.Leaf(parquet.BooleanType)
	case iceberg.Int:
		return parquet.Leaf(parquet.Int32Type)
	case iceberg.Long:
		return parquet.Leaf(parquet.Int64Type)
	case iceberg.Float:
		return parquet.Leaf(parquet.FloatType)
	case iceberg.Double:
		return parquet.Leaf(parquet.DoubleType)
	case iceberg.Decimal:
		return parquet.Decimal(t.Scale, t.Precision, decimalStorage(t.Precision))
	case iceberg.Date:
		return parquet.Date()
	case iceberg.Time:
		return parquet.TimeAdjusted(parquet.Microsecond, false)
	case iceberg.Timestamp, iceberg.TimestampTZ:
		return parquet.TimestampAdjusted(parquet.Microsecond, t.Kind == iceberg.TimestampTZ)
	case iceberg.String:
		if isPlain {
			return parquet.Encoded(parquet.String(), &parquet.Plain)
		}
		return parquet.Encoded(parquet.String(), &parquet.RLEDictionary)
	case iceberg.UUID:
		return parquet.UUID()
	case iceberg.Fixed:
		return parquet.Leaf(parquet.FixedLenByteArrayType(t.Length))
	}
	return parquet.Encoded(parquet.Leaf(parquet.ByteArrayType), &parquet.Plain)
}

func decimalStorage(precision int) parquet.Type {
	switch {
	case precision <= int32Digits:
		return parquet.Int32Type
	case precision <= int64Digits:
		return parquet.Int64Type
	}
	return parquet.FixedLenByteArrayType(cell.DecimalBytes(precision))
}
