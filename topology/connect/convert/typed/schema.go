package typed

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/topology/connect/data"
)

var typeNames = []string{
	data.TypeInt8: "int8", data.TypeInt16: "int16", data.TypeInt32: "int32", data.TypeInt64: "int64", data.TypeFloat32: "float",
	data.TypeFloat64: "double", data.TypeBoolean: "boolean", data.TypeString: "string", data.TypeBytes: "bytes",
	data.TypeArray: "array", data.TypeMap: "map", data.TypeStruct: "struct",
}

// Get returns a member of an object, or the zero value if the member is missing or has another type.
func Get[T any](o data.Object, name string) T {
	tree, _ := o.Get(name)
	value, _ := tree.(T)
	return value
}

// Parameters returns the parameters of s: the scale first, as in Kafka, and the others sorted by name.
func Parameters(s *data.Schema) (o data.Object) {
	for _, name := range slices.Sorted(maps.Keys(s.Parameters)) {
		at := len(o)
		if name == data.ParameterScale {
			at = 0
		}
		o = slices.Insert(o, at, data.Member{Name: name, Value: s.Parameters[name]})
	}
	return o
}

// FromParameters is the inverse of Parameters.
func FromParameters(o data.Object) map[string]string {
	if len(o) == 0 {
		return nil
	}
	parameters := make(map[string]string, len(o))
	for _, m := range o {
		parameters[m.Name] = string(data.AppendText(nil, data.Value{Tree: m.Value}))
	}
	return parameters
}

// AppendSchema writes s as Kafka does in an envelope.
func (p Payload) AppendSchema(dst []byte, s *data.Schema) ([]byte, error) {
	dst, err := p.appendKeywords(dst, s)
	return append(dst, '}'), err
}

// appendKeywords leaves the object open.
func (p Payload) appendKeywords(dst []byte, s *data.Schema) (_ []byte, err error) {
	if s == nil || s.Type == 0 || int(s.Type) >= len(typeNames) {
		return dst, errors.New("a part of the schema has no type")
	}
	if dst, err = p.appendParts(data.AppendQuoted(append(dst, `{"type":`...), typeNames[s.Type]), s); err != nil {
		return dst, err
	}
	dst = strconv.AppendBool(append(dst, `,"optional":`...), s.Optional)
	if s.Name != "" {
		dst = data.AppendQuoted(append(dst, `,"name":`...), s.Name)
	}
	if s.Version != 0 {
		dst = strconv.AppendInt(append(dst, `,"version":`...), int64(s.Version), 10)
	}
	if s.Doc != "" {
		dst = data.AppendQuoted(append(dst, `,"doc":`...), s.Doc)
	}
	if len(s.Parameters) > 0 {
		dst = data.AppendJSON(append(dst, `,"parameters":`...), data.Value{Tree: Parameters(s)})
	}
	if s.Default != nil {
		return p.Append(append(dst, `,"default":`...), s, s.Default)
	}
	return dst, nil
}

func (p Payload) appendParts(dst []byte, s *data.Schema) (_ []byte, err error) {
	switch s.Type {
	case data.TypeArray:
		return p.AppendSchema(append(dst, `,"items":`...), s.Element)
	case data.TypeMap:
		if dst, err = p.AppendSchema(append(dst, `,"keys":`...), s.Key); err != nil {
			return dst, err
		}
		return p.AppendSchema(append(dst, `,"values":`...), s.Element)
	case data.TypeStruct:
		dst = append(dst, `,"fields":[`...)
		from := len(dst) - 1
		for _, f := range s.Fields {
			if dst, err = p.appendKeywords(dst, f.Schema); err != nil {
				return dst, In(f.Name, err)
			}
			dst = append(data.AppendQuoted(append(dst, `,"field":`...), f.Name), "},"...)
		}
		return closed(dst, from, ']'), nil
	}
	return dst, nil
}

// ReadSchema is the inverse of AppendSchema. It takes a tree from data.ParseJSON, and modifies it.
func ReadSchema(tree any, budget *Budget) (_ *data.Schema, err error) {
	o, _ := tree.(data.Object)
	t := slices.Index(typeNames, Get[string](o, "type"))
	if t <= 0 {
		return nil, fmt.Errorf("its type is none of %v", typeNames[1:])
	}
	s := &data.Schema{
		Type: data.Type(t), Optional: Get[bool](o, "optional"), Name: Get[string](o, "name"), Version: int(Get[int64](o, "version")),
		Doc: Get[string](o, "doc"), Parameters: FromParameters(Get[data.Object](o, "parameters")),
	}
	switch s.Type {
	case data.TypeArray:
		s.Element, err = ReadSchema(Get[any](o, "items"), budget)
	case data.TypeMap:
		if s.Key, err = ReadSchema(Get[any](o, "keys"), budget); err == nil {
			s.Element, err = ReadSchema(Get[any](o, "values"), budget)
		}
	case data.TypeStruct:
		s.Fields, err = readFields(Get[[]any](o, "fields"), budget)
	}
	if err == nil {
		err = CheckName(s)
	}
	if fallback := Get[any](o, "default"); fallback != nil && err == nil {
		s.Default, err = Payload{}.Read(s, fallback, budget)
	}
	return s, err
}

func readFields(list []any, budget *Budget) (fields []data.Field, err error) {
	if list == nil {
		return nil, errors.New("a struct has no array of fields")
	}
	taken := make(map[string]bool, len(list))
	for _, tree := range list {
		o, _ := tree.(data.Object)
		name, ok := Get[any](o, "field").(string)
		if !ok || taken[name] {
			return nil, errors.New("a field of a struct has no name, or that of another")
		}
		f := data.Field{Name: name}
		if f.Schema, err = ReadSchema(o, budget); err != nil {
			return nil, In(name, err)
		}
		fields, taken[name] = append(fields, f), true
	}
	return fields, nil
}
