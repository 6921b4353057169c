package schemaconvert

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var avroBases = map[data.Type]string{
	data.TypeInt8: "int", data.TypeInt16: "int", data.TypeInt32: "int", data.TypeInt64: "long", data.TypeFloat32: "float",
	data.TypeFloat64: "double", data.TypeBoolean: "boolean", data.TypeString: "string", data.TypeBytes: "bytes",
}

var avroLogicalTypes = map[string]string{
	data.NameDate: "date", data.NameTime: "time-millis", data.NameTimestamp: "timestamp-millis", data.NameDays: "date",
	data.NameMicroTime: "time-micros", data.NameMilliTimestamp: "local-timestamp-millis", data.NameMicroTimestamp: "local-timestamp-micros",
}

// defaultPrecision is the precision that Confluent's converter writes for a decimal without one.
const defaultPrecision = 64

func defaultPrecisionAt(scale int) int { return defaultPrecision + scale/defaultPrecision*scale }

// precisionOf returns the precision of s, or the default and false if s has none.
func precisionOf(s *data.Schema, scale int) (int, bool) {
	if precision, err := strconv.Atoi(s.Parameters[data.ParameterPrecision]); err == nil && precision >= max(1, scale) {
		return precision, true
	}
	return defaultPrecisionAt(scale), false
}

// avroText is the state of deriving an Avro schema.
type avroText struct {
	records map[string]*data.Schema // by their full names
	names   names
}

func deriveAvro(s *data.Schema) (string, error) {
	a := avroText{records: map[string]*data.Schema{}}
	return textOf(a.nullable(s, "Record")), nil
}

// nullable names an unnamed record after its path, which stays the same when fields are added.
func (a *avroText) nullable(s *data.Schema, way string) any {
	if s.Optional {
		return []any{"null", a.required(withOptional(s, false), way)}
	}
	return a.required(s, way)
}

func (a *avroText) required(s *data.Schema, way string) any {
	var o data.Object
	switch {
	case s.Type == data.TypeStruct:
		return a.record(s, way)
	case s.Type == data.TypeArray:
		o = object("type", "array", "items", a.nullable(s.Element, way))
	case s.Type == data.TypeMap && hasNames(s):
		o = object("type", "map", "values", a.nullable(s.Element, way))
	case s.Type == data.TypeMap:
		entry := with(a.define(entrySchema(s), a.names.take(ownName+"."+way+"_Entry"), way), "connect.internal.type", "MapEntry")
		o = object("type", "array", "items", entry)
	default:
		o = avroScalar(s)
	}
	if o = withMarks(o, s); len(o) == 1 {
		return o[0].Value
	}
	return o
}

// hasNames reports whether the keys of a map are plain strings, as the native maps of all three languages require.
func hasNames(s *data.Schema) bool {
	k := s.Key
	return k.Type == data.TypeString && !k.Optional && k.Name == "" && k.Doc == "" && k.Version == 0 && k.Parameters == nil && k.Default == nil
}

func entrySchema(s *data.Schema) *data.Schema {
	return &data.Schema{Type: data.TypeStruct, Fields: []data.Field{{Name: "key", Schema: s.Key}, {Name: "value", Schema: s.Element}}}
}

func avroScalar(s *data.Schema) data.Object {
	o := object("type", avroBases[s.Type])
	if s.Type < data.TypeInt32 {
		o = with(o, markType, s.Type.String())
	}
	if logical := avroLogicalTypes[s.Name]; logical != "" && typed.CheckName(s) == nil {
		o = with(o, "logicalType", logical)
	}
	if scale, err := typed.Scale(s); typed.IsDecimal(s) && err == nil && scale >= 0 {
		precision, _ := precisionOf(s, scale)
		o = with(o, "logicalType", "decimal", "precision", int64(precision), "scale", int64(scale))
	}
	if fallback := avroDefault(s); fallback != nil {
		o = with(o, markDefault, fallback)
	}
	return o
}

// avroDefault returns the default of a scalar, or nil if there is none that Avro can express.
func avroDefault(s *data.Schema) any {
	if s.Default == nil || s.Type >= data.TypeArray {
		return nil
	}
	if s.Type != data.TypeBytes {
		return jsonDefault(s)
	}
	b, err := typed.Bytes(s, s.Default)
	if err != nil {
		return nil
	}
	letters := make([]rune, len(b))
	for i, c := range b {
		letters[i] = rune(c)
	}
	return string(letters)
}

// record defines each record once, and refers to it by name when it recurs, like the rows before and after a change.
func (a *avroText) record(s *data.Schema, way string) any {
	name := ownName + "." + way
	if s.Name != "" {
		parts := strings.Split(s.Name, ".")
		for i := range parts {
			parts[i] = identifier(parts[i])
		}
		if last := len(parts) - 1; avroPrimitives[parts[last]] != 0 || slices.Contains(avroWords, parts[last]) {
			parts[last] += "_"
		}
		if name = strings.Join(parts, "."); len(parts) == 1 {
			name = ownName + "." + name
		}
	}
	if reflect.DeepEqual(a.records[name], s) {
		return name
	}
	name = a.names.take(name)
	a.records[name] = s
	return withMarks(a.define(s, name, way), s)
}

var avroWords = []string{"record", "error", "enum", "fixed", "array", "map"}

func (a *avroText) define(s *data.Schema, name, way string) data.Object {
	fields, taken := []any{}, names{}
	for _, f := range s.Fields {
		valid := taken.take(identifier(f.Name))
		field := object("name", valid, "type", a.nullable(f.Schema, way+"_"+valid))
		if f.Schema.Optional {
			field = with(field, "default", nil)
		} else if fallback := avroDefault(f.Schema); fallback != nil {
			field = with(field, "default", fallback)
		}
		if valid != f.Name {
			field = with(field, markField, f.Name)
		}
		fields = append(fields, field)
	}
	dot := strings.LastIndexByte(name, '.')
	return object("type", "record", "name", name[dot+1:], "namespace", name[:dot], "fields", fields)
}
