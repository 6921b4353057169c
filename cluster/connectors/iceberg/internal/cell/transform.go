package cell

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/big"
	"slices"
	"time"

	"github.com/twmb/murmur3"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// Transform computes a partition field from a column's value that is not null.
type Transform struct {
	Result iceberg.Type
	Apply  func(Value) Value
}

const (
	hourMicros = int64(time.Hour / time.Microsecond)
	dayMicros  = 24 * hourMicros
)

// NewTransform returns the transform with a name in a partition spec, such as day or bucket[16], for a column of a type.
func NewTransform(name string, source iceberg.Type) (Transform, error) {
	is := func(kinds ...iceberg.Kind) bool { return slices.Contains(kinds, source.Kind) }
	integer, width := iceberg.Type{Kind: iceberg.Int}, 0
	hasWidth := func(format string) bool {
		_, err := fmt.Sscanf(name, format, &width)
		return err == nil && width > 0 && width <= math.MaxInt32
	}
	days := func(v Value) int64 {
		if is(iceberg.Date) {
			return v.Int
		}
		return floorDiv(v.Int, dayMicros)
	}
	months := func(v Value) int64 {
		year, month, _ := time.Unix(days(v)*24*60*60, 0).UTC().Date()
		return int64(year-1970)*12 + int64(month-1)
	}
	switch dated := is(iceberg.Date, iceberg.Timestamp, iceberg.TimestampTZ); {
	case source.IsNested():
	case name == "identity":
		return Transform{source, func(v Value) Value { return v }}, nil
	case name == "void":
		return Transform{source, func(Value) Value { return Value{} }}, nil
	case name == "hour" && dated && !is(iceberg.Date):
		return Transform{integer, func(v Value) Value { return FromInt(int64(int32(floorDiv(v.Int, hourMicros)))) }}, nil
	case name == "day" && dated:
		return Transform{iceberg.Type{Kind: iceberg.Date}, func(v Value) Value { return FromInt(days(v)) }}, nil
	case name == "month" && dated:
		return Transform{integer, func(v Value) Value { return FromInt(months(v)) }}, nil
	case name == "year" && dated:
		return Transform{integer, func(v Value) Value { return FromInt(floorDiv(months(v), 12)) }}, nil
	case hasWidth("bucket[%d]") && !is(iceberg.Boolean, iceberg.Float, iceberg.Double):
		return Transform{integer, func(v Value) Value { return FromInt(int64(hash(source.Kind, v)&math.MaxInt32) % int64(width)) }}, nil
	case hasWidth("truncate[%d]") && is(iceberg.Int, iceberg.Long, iceberg.Decimal, iceberg.String, iceberg.Binary):
		return Transform{source, func(v Value) Value { return truncate(source.Kind, v, width) }}, nil
	}
	return Transform{}, fmt.Errorf("the transform %.40s does not apply to the type %s", name, source)
}

func floorDiv(n, by int64) int64 {
	if n%by < 0 {
		return n/by - 1
	}
	return n / by
}

// hash follows appendix B of the specification.
func hash(k iceberg.Kind, v Value) uint32 {
	var room [16]byte
	switch k {
	case iceberg.String, iceberg.UUID, iceberg.Fixed, iceberg.Binary:
		return murmur3.Sum32(v.Bytes)
	case iceberg.Decimal:
		return murmur3.Sum32(v.AppendDigits(room[:0], 0))
	}
	return murmur3.Sum32(binary.LittleEndian.AppendUint64(room[:0], uint64(v.Int)))
}

func truncate(k iceberg.Kind, v Value, width int) Value {
	switch k {
	case iceberg.String, iceberg.Binary:
		return FromBytes(prefix(k, v.Bytes, width))
	case iceberg.Decimal:
		n := v.Big()
		return FromBig(n.Sub(n, new(big.Int).Mod(n, big.NewInt(int64(width)))))
	case iceberg.Int:
		return FromInt(int64(int32(floorDiv(v.Int, int64(width)) * int64(width))))
	}
	return FromInt(floorDiv(v.Int, int64(width)) * int64(width))
}

// Partitioner computes the partitions of rows under one spec.
type Partitioner struct {
	Spec      iceberg.Spec
	Types     []iceberg.Type // of the spec's fields
	paths     [][]int        // nil for a column that the rows do not have
	functions []func(Value) Value
}

// NewPartitioner binds a spec to rows with these fields. earlier has the schemas in which to find the type of a dropped column.
func NewPartitioner(spec iceberg.Spec, fields []iceberg.Field, earlier []iceberg.Schema) (*Partitioner, error) {
	p := &Partitioner{Spec: spec}
	for _, f := range spec.Fields {
		path, source, found := iceberg.Schema{Fields: fields}.Path(f.SourceID)
		for i := len(earlier) - 1; i >= 0 && !found; i-- {
			_, source, found = earlier[i].Path(f.SourceID)
		}
		if !found {
			return nil, fmt.Errorf("the partition field %.100q has no column", f.Name)
		}
		t, err := NewTransform(f.Transform, source.Type)
		if err != nil {
			return nil, fmt.Errorf("the partition field %.100q: %w", f.Name, err)
		}
		p.Types, p.paths, p.functions = append(p.Types, t.Result), append(p.paths, path), append(p.functions, t.Apply)
	}
	return p, nil
}

// Append appends the encoding of a row's partition, which is a struct of the spec's fields. Equal partitions have equal bytes.
func (p *Partitioner) Append(dst []byte, row *Value) []byte {
	dst = Open(dst)
	for i, path := range p.paths {
		if v := row.At(path); v.Set && path != nil {
			dst = Append(dst, p.functions[i](v))
		} else {
			dst = AppendNull(dst)
		}
	}
	return Close(dst)
}
