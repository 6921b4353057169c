package schemaformat

import (
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/millstream-io/millstream/state/schema/protobuf"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Values whose wire type is bytes are read from a cursor that has just their bytes, and are written without their length.

var errNoDay = errors.New("it lacks its year, month or day, or the calendar has no such day")

func readRest(c *cursor) row.Value { return row.FromText(c.take(uint64(len(c.rest)))) }

func protobufScalar(k protoreflect.Kind) *node {
	n := &node{t: row.Of(row.Double), wire: protowire.BytesType, absent: row.Value{Set: true}}
	switch k {
	case protoreflect.StringKind:
		n.t, n.read = row.Of(row.Varchar), readRest
		n.write = func(dst []byte, v row.Value) ([]byte, error) { return append(dst, validText(v)...), nil }
	case protoreflect.BytesKind:
		n.t, n.read = row.Of(row.Bytes), readRest
		n.write = func(dst []byte, v row.Value) ([]byte, error) { return append(dst, v.Text...), nil }
	case protoreflect.FloatKind:
		n.wire, n.read, n.write = protowire.Fixed32Type, readFloat, writeFloat
	case protoreflect.DoubleKind:
		n.wire, n.read, n.write = protowire.Fixed64Type, readFixed64, writeFixed64
	default:
		n.whole(k)
	}
	return n
}

// whole makes n a bool or one of the ten integer kinds, whose names determine their encoding.
func (n *node) whole(k protoreflect.Kind) {
	name := k.String()
	short, unsigned, zigzag := strings.HasSuffix(name, "32"), name[0] == 'u' || name[0] == 'f', strings.HasPrefix(name, "sint")
	get, put := (*cursor).uvarint, binary.AppendUvarint
	n.wire = protowire.VarintType
	switch {
	case zigzag:
		get = func(c *cursor) uint64 { return uint64(c.zigzag()) }
		put = func(dst []byte, x uint64) []byte { return binary.AppendVarint(dst, int64(x)) }
	case strings.HasSuffix(name, "fixed32"):
		n.wire, get = protowire.Fixed32Type, func(c *cursor) uint64 { return c.fixed(4) }
		put = func(dst []byte, x uint64) []byte { return binary.LittleEndian.AppendUint32(dst, uint32(x)) }
	case strings.HasSuffix(name, "fixed64"):
		n.wire, get, put = protowire.Fixed64Type, func(c *cursor) uint64 { return c.fixed(8) }, binary.LittleEndian.AppendUint64
	}
	n.write = func(dst []byte, v row.Value) ([]byte, error) {
		if short && unsigned && v.Num > math.MaxUint32 {
			return dst, errRange
		}
		return put(dst, v.Num), nil
	}
	switch {
	case k == protoreflect.BoolKind:
		n.t, n.read = row.Of(row.Boolean), func(c *cursor) row.Value { return row.FromBool(get(c) != 0) }
	case short && unsigned:
		n.t, n.read = row.Of(row.BigInt), func(c *cursor) row.Value { return row.FromInt(int64(uint32(get(c)))) }
	case short:
		n.t, n.read = row.Of(row.Int), func(c *cursor) row.Value { return row.FromInt(int64(int32(get(c)))) }
	case !unsigned:
		n.t, n.read = row.Of(row.BigInt), func(c *cursor) row.Value { return row.FromInt(int64(get(c))) }
	default: // half of them are beyond a BIGINT
		n.t, n.absent = decimalOf(20, 0), row.FromText("0")
		n.read = func(c *cursor) row.Value { return row.FromText(strconv.FormatUint(get(c), 10)) }
		n.write = func(dst []byte, v row.Value) ([]byte, error) {
			x, err := strconv.ParseUint(v.Text, 10, 64)
			if err != nil {
				return dst, errRange
			}
			return put(dst, x), nil
		}
	}
}

// protobufEnum reads a number that has no name as its digits, as proto3 keeps it too.
func protobufEnum(d protoreflect.EnumDescriptor) *node {
	values := d.Values()
	return &node{
		t: row.Of(row.Varchar), wire: protowire.VarintType, absent: row.FromText(string(values.Get(0).Name())),
		read: func(c *cursor) row.Value {
			number := protoreflect.EnumNumber(c.uvarint())
			if v := values.ByNumber(number); v != nil {
				return row.FromText(string(v.Name()))
			}
			return row.FromText(strconv.Itoa(int(number)))
		},
		write: func(dst []byte, v row.Value) ([]byte, error) {
			if named := values.ByName(protoreflect.Name(v.Text)); named != nil {
				return binary.AppendUvarint(dst, uint64(named.Number())), nil
			}
			return dst, errNoSymbol
		},
	}
}

// wellKnown returns the node of a message that is one value of SQL, and nil for any other.
func wellKnown(d protoreflect.MessageDescriptor, declared protoreflect.FieldDescriptor) *node {
	n := &node{wire: protowire.BytesType}
	switch name := string(d.FullName()); name {
	case "google.protobuf.Timestamp":
		n.t = row.Of(row.Timestamp)
		n.read = func(c *cursor) row.Value {
			f, _ := c.small()
			if max(f[1], -f[1]) > math.MaxInt64/2000 {
				c.fail(errRange)
			}
			return withNanos(f[1]*1000, f[2])
		}
		n.write = func(dst []byte, v row.Value) ([]byte, error) {
			seconds := floorDiv(v.Int(), 1000)
			return appendSmall(dst, seconds, (v.Int()-seconds*1000)*1e6), nil
		}
	case "google.type.Date":
		n.t, n.read = row.Of(row.Date), readDate
		n.write = func(dst []byte, v row.Value) ([]byte, error) {
			year, month, day := time.UnixMilli(v.Int() * dayMs).UTC().Date()
			return appendSmall(dst, int64(year), int64(month), int64(day)), nil
		}
	case "google.type.TimeOfDay":
		n.t = row.Of(row.Time)
		n.read = func(c *cursor) row.Value {
			f, _ := c.small()
			if min(f[1], f[2], f[3], f[4]) < 0 || f[1] > 23 || f[2] > 59 || f[3] > 59 || f[4] >= 1e9 {
				c.fail(errRange)
			}
			return withNanos(((f[1]*60+f[2])*60+f[3])*1000, f[4])
		}
		n.write = func(dst []byte, v row.Value) ([]byte, error) {
			return appendSmall(dst, v.Int()/3600_000, v.Int()/60_000%60, v.Int()/1000%60, v.Int()%1000*1e6), nil
		}
	case "confluent.type.Decimal":
		n.t = declaredDecimal(declared)
		n.read = func(c *cursor) row.Value {
			f, digits := c.small()
			return numeral(c, digits, int64(int32(f[3])))
		}
		n.write = func(dst []byte, v row.Value) ([]byte, error) {
			dst = protowire.AppendBytes(protowire.AppendTag(dst, 1, protowire.BytesType), twosComplement(v, 0))
			return appendSmall(dst, 0, int64(n.t.Precision), int64(n.t.Scale)), nil
		}
	default:
		if d.ParentFile().Path() != "google/protobuf/wrappers.proto" || d.Fields().Len() != 1 || d.Fields().Get(0).Message() != nil {
			return nil
		}
		return wrapper(protobufScalar(d.Fields().Get(0).Kind()))
	}
	return n
}

func readDate(c *cursor) row.Value {
	f, _ := c.small()
	date := time.Date(int(f[1]), time.Month(f[2]), int(f[3]), 0, 0, 0, 0, time.UTC)
	if day := row.FromInt(date.UnixMilli() / dayMs); row.IsInfinite(row.Date, day) {
		return day
	}
	if f[1] < 1 || f[1] > 9999 || int64(date.Month()) != f[2] || int64(date.Day()) != f[3] {
		c.fail(errNoDay)
	}
	return row.FromInt(date.UnixMilli() / dayMs)
}

func wrapper(inner *node) *node {
	return &node{
		t: inner.t, wire: protowire.BytesType,
		read: func(c *cursor) row.Value {
			v := inner.absent
			for c.rest != "" {
				if number, wire, payload := c.field(0); number == 1 && wire == inner.wire {
					v = inner.read(&cursor{rest: payload})
				}
			}
			return v
		},
		write: func(dst []byte, v row.Value) ([]byte, error) { return appendField(dst, 1, inner.wire, inner.write, v) },
	}
}

// small reads a message whose fields 1 to 4 are varints, or whose field 1 is bytes.
func (c *cursor) small() (numbers [5]int64, first string) {
	for c.rest != "" {
		switch number, wire, payload := c.field(0); {
		case wire == protowire.VarintType && number < 5:
			numbers[number] = int64((&cursor{rest: payload}).uvarint())
		case number == 1:
			first = payload
		}
	}
	return numbers, first
}

// appendSmall writes the fields 1, 2 and so on, and omits zeros.
func appendSmall(dst []byte, numbers ...int64) []byte {
	for i, x := range numbers {
		if x != 0 {
			dst = binary.AppendUvarint(protowire.AppendTag(dst, protowire.Number(i+1), protowire.VarintType), uint64(x))
		}
	}
	return dst
}

// declaredDecimal reads precision and scale from the params of the option confluent.field_meta.
func declaredDecimal(f protoreflect.FieldDescriptor) row.Type {
	found := map[string]int{"precision": row.MaxPrecision, "scale": 9}
	for key, value := range protobuf.Params(f) {
		found[key] = whole(value)
	}
	return decimalOf(found["precision"], found["scale"])
}
