package schemaconvert

import (
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func newAvroEncoder(s *data.Schema, derived string) (encoder, error) {
	if s.Type == data.TypeBytes { // Confluent's serializers write top-level bytes without their length
		return func(dst []byte, tree any) ([]byte, error) {
			b, err := typed.Bytes(s, tree)
			return append(dst, b...), err
		}, nil
	}
	parsed, err := data.ParseJSON([]byte(derived))
	if err != nil {
		return nil, err
	}
	wire, err := newAvroWire(avroNames{}.node(parsed, ""), nil)
	e := &avroEncoder{}
	return func(dst []byte, tree any) ([]byte, error) {
		defer e.records.release(func(fields map[string]any) { clear(fields) })
		v, err := e.value(s, tree)
		if err != nil {
			return dst, err
		}
		dst, err = wire.Compiled.AppendEncode(dst, v)
		return dst, wire.translate(err)
	}, err
}

// avroEncoder converts trees to the library's generic values.
type avroEncoder struct{ records scratch[map[string]any] }

var avroFalse, avroTrue any = []byte{0}, []byte{1}

// value converts a tree to the library's generic value for the wire schema.
func (e *avroEncoder) value(s *data.Schema, tree any) (any, error) {
	if tree == nil {
		if s.Optional {
			return nil, nil
		}
		tree = s.Default
	}
	switch s.Type {
	case data.TypeInt8, data.TypeInt16, data.TypeInt32, data.TypeInt64:
		n, err := typed.Whole(s, tree)
		return boxed(tree, n), err
	case data.TypeFloat32, data.TypeFloat64:
		x, err := typed.Float(s, tree)
		return boxed(tree, x), err
	case data.TypeString:
		text, err := validText(s, tree)
		return boxed(tree, text), err
	case data.TypeBytes:
		b, err := typed.Bytes(s, tree)
		if b == nil { // the library takes a nil slice for null
			b = []byte{}
		}
		return b, err
	case data.TypeBoolean:
		if b, ok := tree.(bool); b {
			return avroTrue, nil
		} else if ok {
			return avroFalse, nil
		}
	case data.TypeStruct:
		if o, ok := tree.(data.Object); ok {
			return e.record(s, o)
		}
	}
	return e.items(s, tree)
}

// boxed returns v as an interface value. It reuses tree if that holds v, which saves an allocation.
func boxed[T comparable](tree any, v T) any {
	if held, ok := tree.(T); ok && held == v {
		return tree
	}
	return v
}

func (e *avroEncoder) record(s *data.Schema, o data.Object) (_ any, err error) {
	fields := e.records.take(func() map[string]any { return make(map[string]any, len(s.Fields)) })
	for i, f := range s.Fields {
		if fields[fieldKey(i)], err = e.value(f.Schema, typed.Member(s, o, i)); err != nil {
			return nil, typed.In(f.Name, err)
		}
	}
	return fields, nil
}

func (e *avroEncoder) items(s *data.Schema, tree any) (any, error) {
	elements, entries, err := listOf(s, tree)
	items := make([]any, len(elements)+len(entries))
	for i := 0; i < len(elements) && err == nil; i++ {
		items[i], err = e.value(s.Element, elements[i])
	}
	for i := 0; i < len(entries) && err == nil; i++ {
		var key, value any
		if key, err = e.value(s.Key, entries[i].Key); err == nil {
			value, err = e.value(s.Element, entries[i].Value)
		}
		items[i] = map[string]any{fieldKey(0): key, fieldKey(1): value}
	}
	return items, err
}
