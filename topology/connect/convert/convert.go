package convert

import (
	"encoding/binary"
	"fmt"
	"math"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// BuiltIn returns the formats of this package. The caller owns the slice.
func BuiltIn() []connect.Format {
	return []connect.Format{
		jsonFormat("json", "Values as human-readable JSON.", "false"),
		jsonFormat("org.apache.kafka.connect.json.JsonConverter", "json with Kafka's defaults: in an envelope with the schema.", "true",
			"JsonConverter"),
		simple("string", "storage.StringConverter", "Text as it is, and other values as JSON.", func(bool) connect.Converter { return text{} }),
		simple("bytes", "converters.ByteArrayConverter", "Bytes as they are.", func(isKey bool) connect.Converter { return raw{isKey} }),
		numberFormat("boolean", "Boolean", data.TypeBoolean, 1),
		numberFormat("short", "Short", data.TypeInt16, 2),
		numberFormat("integer", "Integer", data.TypeInt32, 4),
		numberFormat("long", "Long", data.TypeInt64, 8),
		numberFormat("float", "Float", data.TypeFloat32, 4),
		numberFormat("double", "Double", data.TypeFloat64, 8),
		Auto(nil),
	}
}

// simple returns a format without settings. class is its name relative to Kafka Connect's package.
func simple(name, class, doc string, of func(isKey bool) connect.Converter) connect.Format {
	return connect.Format{
		Name: name, Aliases: []string{"org.apache.kafka.connect." + class, class[strings.IndexByte(class, '.')+1:]}, Doc: doc,
		New: func(_ connect.Config, isKey bool) (connect.Converter, []connect.Problem) { return of(isKey), nil },
	}
}

type text struct{}

func (text) Append(dst []byte, _ string, v data.Value) ([]byte, error) {
	return data.AppendText(dst, v), nil
}
func (text) Decode(_ string, b []byte) (data.Value, error) { return data.Text(string(b)), nil }

type raw struct{ isKey bool }

func (r raw) Append(dst []byte, _ string, v data.Value) ([]byte, error) {
	switch tree := v.Tree.(type) {
	case []byte:
		return append(dst, tree...), nil
	case string:
		return append(dst, tree...), nil
	}
	return dst, fmt.Errorf("%s is neither bytes nor text: set %s=json", typed.Kind(v.Tree), Setting(r.isKey))
}

func (raw) Decode(_ string, b []byte) (data.Value, error) {
	return data.Bytes(append([]byte{}, b...)), nil
}

// number encodes like Kafka's numeric serializers: big-endian, in size bytes.
type number struct {
	name   string
	schema *data.Schema
	size   int
	isKey  bool
}

func numberFormat(name, class string, t data.Type, size int) connect.Format {
	s := &data.Schema{Type: t, Optional: true}
	return simple(name, "converters."+class+"Converter", fmt.Sprintf("A value of the type %s, as Kafka's %sSerializer writes it.", t, class),
		func(isKey bool) connect.Converter { return number{name, s, size, isKey} })
}

func (n number) Append(dst []byte, _ string, v data.Value) ([]byte, error) {
	bits, err := n.bits(v.Tree)
	if err != nil {
		return dst, fmt.Errorf("%s does not fit %s=%s: use json, or change it with a transform", typed.Kind(v.Tree), Setting(n.isKey), n.name)
	}
	var all [8]byte
	binary.BigEndian.PutUint64(all[:], bits)
	return append(dst, all[8-n.size:]...), nil
}

func (n number) bits(tree any) (uint64, error) {
	switch n.schema.Type {
	case data.TypeFloat32:
		f, err := typed.Float(n.schema, tree)
		return uint64(math.Float32bits(float32(f))), err
	case data.TypeFloat64:
		f, err := typed.Float(n.schema, tree)
		return math.Float64bits(f), err
	case data.TypeBoolean:
		if b, ok := tree.(bool); b {
			return 1, nil
		} else if ok {
			return 0, nil
		}
	}
	whole, err := typed.Whole(n.schema, tree)
	return uint64(whole), err
}

func (n number) Decode(_ string, b []byte) (v data.Value, err error) {
	if len(b) != n.size || n.size == 1 && b[0] > 1 {
		return v, fmt.Errorf("its %d bytes are no %s: %s", len(b), n.name, Advice(b, n.isKey))
	}
	var all [8]byte
	copy(all[:], b)
	bits := binary.BigEndian.Uint64(all[:])
	v.Schema = n.schema
	switch n.schema.Type {
	case data.TypeBoolean:
		v.Tree = bits != 0
	case data.TypeFloat32:
		v.Tree = math.Float32frombits(uint32(bits >> 32))
	case data.TypeFloat64:
		v.Tree = math.Float64frombits(bits)
	default:
		v.Tree, err = typed.FromWhole(n.schema, int64(bits)>>(64-8*n.size))
	}
	return v, err
}
