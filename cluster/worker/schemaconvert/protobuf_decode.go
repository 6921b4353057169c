package schemaconvert

import (
	"cmp"
	"errors"
	"math/big"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var (
	errOtherMessage = errors.New("the option " + markSchema + " describes another message")
	errNoDay        = errors.New("a date lacks its month or day, or the calendar has no such day")
)

// protobufReader converts the messages that the library has decoded to trees. The schema in an option is untrusted, so it is
// checked against each value.
type protobufReader struct {
	own    bool // the file was derived here
	budget typed.Budget
}

func (r *protobufReader) message(s *data.Schema, m protoreflect.Message, depth int) (_ any, err error) {
	d := m.Descriptor()
	switch name := d.FullName(); {
	case depth >= data.MaxDepth:
		return nil, errDeep
	case name == timestampMessage || name == dateMessage || name == timeMessage:
		return readTime(s, m)
	case name == decimalMessage:
		return r.decimal(s, m)
	case isJSON(d) && s.Type == data.TypeString:
		text, err := protojson.Marshal(m.Interface())
		if err != nil {
			return nil, errDamaged
		}
		tree, err := data.ParseJSON(text) // the library varies its spaces
		return textOf(tree), err
	case isWellKnownWrapper(d) || r.own && isOwnWrapper(d):
		return r.field(s, m, d.Fields().Get(0), depth)
	case s.Type != data.TypeStruct || len(s.Fields) > d.Fields().Len():
		return nil, errOtherMessage
	}
	if err := r.budget.Struct(s); err != nil {
		return nil, err
	}
	o := make(data.Object, len(s.Fields))
	for i, f := range s.Fields {
		o[i].Name = f.Name
		if o[i].Value, err = r.field(f.Schema, m, d.Fields().Get(i), depth+1); err != nil {
			return nil, typed.In(f.Name, err)
		}
	}
	return o, nil
}

func (r *protobufReader) field(s *data.Schema, m protoreflect.Message, f protoreflect.FieldDescriptor, depth int) (any, error) {
	if s.Optional && !m.Has(f) {
		flag := m.Descriptor().Fields().ByNumber(f.Number() + nullFlags)
		if f.HasPresence() || r.own && flag != nil && m.Has(flag) {
			return nil, nil
		}
	}
	switch v := m.Get(f); {
	case !f.IsList() && !f.IsMap() && (f.Message() == nil || m.Has(f)):
		return r.single(s, f, v, depth)
	case f.IsMap() && s.Type == data.TypeMap:
		return r.entries(s, f, v.Map(), depth+1)
	case f.IsList() && s.Type == data.TypeMap && f.Message() != nil:
		return r.pairs(s, v.List(), depth+1)
	case f.IsList() && s.Type == data.TypeArray:
		elements := make([]any, v.List().Len())
		for i := range elements {
			var err error
			if elements[i], err = r.single(s.Element, f, v.List().Get(i), depth+1); err != nil {
				return nil, err
			}
		}
		return elements, nil
	}
	return nil, errOtherMessage // also for a required message that is missing
}

// entries sorts by the text of the keys, since a Protobuf map has no order.
func (r *protobufReader) entries(s *data.Schema, f protoreflect.FieldDescriptor, m protoreflect.Map, depth int) (any, error) {
	var keys []protoreflect.MapKey
	for key := range m.Range {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b protoreflect.MapKey) int { return cmp.Compare(a.String(), b.String()) })
	entries := make(data.Map, len(keys))
	for i, key := range keys {
		var keyErr, err error
		entries[i].Key, keyErr = r.single(s.Key, f.MapKey(), key.Value(), depth)
		if entries[i].Value, err = r.single(s.Element, f.MapValue(), m.Get(key), depth); keyErr != nil || err != nil {
			return nil, cmp.Or(keyErr, err)
		}
	}
	return entries, nil
}

func (r *protobufReader) pairs(s *data.Schema, list protoreflect.List, depth int) (any, error) {
	entries, entry := make(data.Map, list.Len()), entrySchema(s)
	for i := range entries {
		tree, err := r.message(entry, list.Get(i).Message(), depth)
		o, _ := tree.(data.Object)
		if len(o) != 2 {
			return nil, cmp.Or(err, errOtherMessage)
		}
		entries[i] = data.Entry{Key: o[0].Value, Value: o[1].Value}
	}
	return entries, nil
}

func (r *protobufReader) single(s *data.Schema, f protoreflect.FieldDescriptor, v protoreflect.Value, depth int) (any, error) {
	var t data.Type
	tree := v.Interface()
	switch x := tree.(type) {
	case protoreflect.Message:
		return r.message(s, x, depth)
	case int32, int64:
		return typed.FromWhole(s, v.Int())
	case uint32:
		return typed.FromWhole(s, int64(x))
	case uint64:
		return r.scaled(s, data.Decimal{Unscaled: new(big.Int).SetUint64(x)})
	case protoreflect.EnumNumber:
		// proto3 keeps a number that has no name.
		if t, tree = data.TypeString, strconv.Itoa(int(x)); f.Enum().Values().ByNumber(x) != nil {
			tree = string(f.Enum().Values().ByNumber(x).Name())
		}
	case []byte:
		t, tree = data.TypeBytes, append([]byte{}, x...)
	default:
		t = scalarType(x)
	}
	if t != s.Type || typed.IsDecimal(s) {
		return nil, errOtherMessage
	}
	return tree, r.budget.Leaf(tree)
}

// part returns a field of a well-known message. A reference may have given that name to another message, so field and type are
// checked.
func part[T any](m protoreflect.Message, number protoreflect.FieldNumber) (value T) {
	if f := m.Descriptor().Fields().ByNumber(number); f != nil {
		value, _ = m.Get(f).Interface().(T)
	}
	return value
}

func (r *protobufReader) decimal(s *data.Schema, m protoreflect.Message) (any, error) {
	d, err := typed.Scaled(part[[]byte](m, 1), int(part[int32](m, 3)))
	if err != nil {
		return nil, err
	}
	if err := r.budget.Leaf(d); err != nil {
		return nil, err
	}
	return r.scaled(s, d)
}

func (r *protobufReader) scaled(s *data.Schema, d data.Decimal) (any, error) {
	if !typed.IsDecimal(s) {
		return nil, errOtherMessage
	}
	if typed.CheckName(s) != nil { // each has a scale of its own
		return d, nil
	}
	d, err := typed.Decimal(s, d)
	if err != nil {
		return nil, err
	}
	return d, r.budget.Leaf(d)
}

func readTime(s *data.Schema, m protoreflect.Message) (any, error) {
	first, second, third := int(part[int32](m, 1)), int(part[int32](m, 2)), int(part[int32](m, 3))
	t := time.Date(1970, 1, 1, first, second, third, int(part[int32](m, 4)), time.UTC)
	switch m.Descriptor().FullName() {
	case timestampMessage:
		t = time.Unix(part[int64](m, 1), int64(second)).UTC()
	case dateMessage:
		if t = time.Date(first, time.Month(second), third, 0, 0, 0, 0, time.UTC); int(t.Month()) != second || t.Day() != third {
			return nil, errNoDay
		}
	}
	switch s.Name {
	case data.NameZonedTimestamp:
		return t.Format(time.RFC3339Nano), nil
	case data.NameMicroTime:
		return t.UnixMicro(), nil
	}
	n, err := typed.Whole(s, t)
	if err != nil {
		return nil, err
	}
	return typed.FromWhole(s, n)
}
