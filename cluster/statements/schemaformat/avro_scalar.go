package schemaformat

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	errNoSymbol = errors.New("it is none of the names of the schema's enum")
	errNoUUID   = errors.New("it is no UUID")
)

// avroPrimitive returns nil for any other name.
func avroPrimitive(base string) *node {
	n := &node{base: base}
	switch base {
	case "null":
	case "boolean":
		n.t = row.Of(row.Boolean)
		n.read = func(c *cursor) row.Value { return row.FromBool(c.fixed(1) != 0) }
		n.write = func(dst []byte, v row.Value) ([]byte, error) { return append(dst, byte(v.Num)), nil }
	case "int":
		n.counts(row.Int, 1)
	case "long":
		n.counts(row.BigInt, 1)
	case "float":
		n.t, n.read, n.write = row.Of(row.Double), readFloat, writeFloat
	case "double":
		n.t, n.read, n.write = row.Of(row.Double), readFixed64, writeFixed64
	case "string":
		n.t, n.read = row.Of(row.Varchar), readAvroBytes
		n.write = func(dst []byte, v row.Value) ([]byte, error) { return appendAvroBytes(dst, validText(v)), nil }
	case "bytes":
		n.t, n.read = row.Of(row.Bytes), readAvroBytes
		n.write = func(dst []byte, v row.Value) ([]byte, error) { return appendAvroBytes(dst, v.Text), nil }
	default:
		return nil
	}
	return n
}

// counts makes n an Avro int or long with per units for each unit of SQL.
func (n *node) counts(k row.Kind, per int64) {
	most := int64(math.MaxInt64)
	if n.base == "int" {
		most = math.MaxInt32
	}
	n.t = row.Of(k)
	n.read = func(c *cursor) row.Value {
		count := c.zigzag()
		if count > most || count < -most-1 {
			c.fail(errDamaged)
		}
		ms := floorDiv(count, per)
		return withNanos(ms, (count-ms*per)*1e6/per)
	}
	n.write = func(dst []byte, v row.Value) ([]byte, error) {
		if v.Int() > (most-v.SubMillis()*per/1000)/per || v.Int() < (-most-1)/per {
			return dst, errRange
		}
		return binary.AppendVarint(dst, v.Int()*per+v.SubMillis()*per/1000), nil
	}
}

func readFloat(c *cursor) row.Value {
	return row.FromFloat(float64(math.Float32frombits(uint32(c.fixed(4)))))
}

func writeFloat(dst []byte, v row.Value) ([]byte, error) {
	f := float32(v.Float())
	if math.IsInf(float64(f), 0) && !math.IsInf(v.Float(), 0) {
		return dst, errRange
	}
	return binary.LittleEndian.AppendUint32(dst, math.Float32bits(f)), nil
}

func readFixed64(c *cursor) row.Value { return row.Value{Num: c.fixed(8), Set: true} }

func writeFixed64(dst []byte, v row.Value) ([]byte, error) {
	return binary.LittleEndian.AppendUint64(dst, v.Num), nil
}

func readAvroBytes(c *cursor) row.Value { return row.FromText(c.take(uint64(c.zigzag()))) }

func appendAvroBytes(dst []byte, s string) []byte {
	return append(binary.AppendVarint(dst, int64(len(s))), s...)
}

func avroFixed(size int) *node {
	return &node{
		t: row.Of(row.Bytes), base: "fixed", size: size,
		read: func(c *cursor) row.Value { return row.FromText(c.take(uint64(size))) },
		write: func(dst []byte, v row.Value) ([]byte, error) {
			if len(v.Text) != size {
				return dst, fmt.Errorf("it has %d bytes, and the schema wants %d", len(v.Text), size)
			}
			return append(dst, v.Text...), nil
		},
	}
}

func avroEnum(symbols []any) *node {
	names, numbers := make([]string, len(symbols)), map[string]int64{}
	for i, symbol := range symbols {
		names[i], _ = symbol.(string)
		numbers[names[i]] = int64(i)
	}
	return &node{
		t: row.Of(row.Varchar), base: "enum",
		read: func(c *cursor) row.Value {
			if i := uint64(c.zigzag()); i < uint64(len(names)) {
				return row.FromText(names[i])
			}
			c.fail(errDamaged)
			return row.Value{}
		},
		write: func(dst []byte, v row.Value) ([]byte, error) {
			if i, ok := numbers[v.Text]; ok {
				return binary.AppendVarint(dst, i), nil
			}
			return dst, errNoSymbol
		},
	}
}

// withLogicalType modifies n. As the specification requires, it ignores a logical type that is unknown or does not match the
// type.
func withLogicalType(n *node, tree map[string]any) *node {
	logical, _ := tree["logicalType"].(string)
	read, write := n.read, n.write
	switch n.base + " " + strings.TrimPrefix(logical, "local-") {
	case "int date":
		n.counts(row.Date, 1)
	case "int time-millis":
		n.counts(row.Time, 1)
	case "long time-micros":
		n.counts(row.Time, 1e3)
	case "long timestamp-millis":
		n.counts(row.Timestamp, 1)
	case "long timestamp-micros":
		n.counts(row.Timestamp, 1e3)
	case "long timestamp-nanos":
		n.counts(row.Timestamp, 1e6)
	case "bytes decimal", "fixed decimal":
		scale := whole(tree["scale"])
		n.t = decimalOf(whole(tree["precision"]), scale)
		n.read = func(c *cursor) row.Value { return numeral(c, read(c).Text, int64(scale)) }
		n.write = func(dst []byte, v row.Value) ([]byte, error) {
			if scale != n.t.Scale || n.size > 1024 {
				return dst, errRange
			}
			return write(dst, row.FromText(string(twosComplement(v, n.size))))
		}
	case "fixed uuid":
		if n.size == 16 {
			n.t, n.read, n.write = row.Of(row.Varchar), readUUID, writeUUID
		}
	}
	return n
}

func readUUID(c *cursor) row.Value {
	b := c.take(16)
	if b == "" {
		return row.Value{}
	}
	return row.FromText(fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]))
}

func writeUUID(dst []byte, v row.Value) ([]byte, error) {
	b, err := hex.DecodeString(strings.ReplaceAll(v.Text, "-", ""))
	if err != nil || len(b) != 16 {
		return dst, errNoUUID
	}
	return append(dst, b...), nil
}
