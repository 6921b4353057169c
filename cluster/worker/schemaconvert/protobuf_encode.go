package schemaconvert

import (
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/millstream-io/millstream/state/schema/protobuf"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func newProtobufEncoder(s *data.Schema, derived string) (encoder, error) {
	d, err := encodingDescriptor(derived)
	root := &orderedMessage{scratch: &scratch[*orderedMessage]{}}
	return func(dst []byte, tree any) (_ []byte, err error) {
		defer root.scratch.release(func(m *orderedMessage) { clear(m.fields) })
		m := root.newMessage(d)
		if s.Type == data.TypeStruct {
			err = m.addStruct(s, tree)
		} else {
			err = m.addField(0, s, tree)
		}
		if err != nil {
			return dst, err
		}
		// The message index 0 selects the first message of the file.
		return proto.MarshalOptions{AllowPartial: true}.MarshalAppend(append(dst, 0), m)
	}, err
}

// encodingDescriptor returns the first message of a derived file, changed to proto2 and with repeated entries in place of maps. Every
// Protobuf parser reads the result with the registered schema. Keys must keep their bytes, and with the proto3 descriptor the library
// would pack repeated numbers and reorder map entries.
func encodingDescriptor(derived string) (protoreflect.MessageDescriptor, error) {
	parsed, err := protobuf.Language{}.Parse(derived, nil)
	if err != nil {
		return nil, err
	}
	registered, imports := parsed.(*protobuf.Schema).File, new(protoregistry.Files)
	for i := range registered.Imports().Len() {
		if err := imports.RegisterFile(registered.Imports().Get(i).FileDescriptor); err != nil {
			return nil, err
		}
	}
	file := protodesc.ToFileDescriptorProto(registered)
	file.Syntax = new("proto2")
	for at, m := range file.MessageType {
		declared, maps := registered.Messages().Get(at).Fields(), 0
		m.OneofDecl = nil // proto3 declares a oneof for each optional field
		for i, f := range m.Field {
			f.Name, f.OneofIndex, f.Proto3Optional = new(fieldKey(i)), nil, nil
			if declared.Get(i).IsMap() {
				// The entry is renamed because the compiler gives that of the field "_" a name that protodesc rejects.
				entry := m.NestedType[maps]
				entry.Name, entry.Options = new("Entry"+strconv.Itoa(i)), nil
				f.TypeName, maps = new("."+ownName+"."+m.GetName()+"."+entry.GetName()), maps+1
			}
		}
	}
	changed, err := protodesc.NewFile(file, imports)
	if err != nil {
		return nil, err
	}
	return changed.Messages().Get(0), nil
}

// orderedMessage is a message that the library marshals in the order in which its fields were added. A plain dynamicpb.Message is
// marshaled in random order, or with Deterministic by field number, which would move the null flags and so change the bytes of keys.
// It is only for marshaling, which reads fields through Range: Has and Get see an empty message.
type orderedMessage struct {
	protoreflect.Message
	declared protoreflect.FieldDescriptors
	fields   []fieldValue
	scratch  *scratch[*orderedMessage] // of the encoder
}

type fieldValue struct {
	field protoreflect.FieldDescriptor
	value protoreflect.Value
}

// newMessage returns an empty message that is valid until the record is encoded.
func (m *orderedMessage) newMessage(d protoreflect.MessageDescriptor) *orderedMessage {
	inner := m.scratch.take(func() *orderedMessage { return &orderedMessage{scratch: m.scratch} })
	if inner.Message == nil || inner.Descriptor() != d {
		inner.Message, inner.declared = dynamicpb.NewMessageType(d).Zero(), d.Fields()
	}
	inner.fields = slices.Grow(inner.fields[:0], inner.declared.Len())
	return inner
}

func (m *orderedMessage) ProtoReflect() protoreflect.Message { return m }

func (m *orderedMessage) Range(yield func(protoreflect.FieldDescriptor, protoreflect.Value) bool) {
	for _, f := range m.fields {
		if !yield(f.field, f.value) {
			return
		}
	}
}

func (m *orderedMessage) add(f protoreflect.FieldDescriptor, v protoreflect.Value) {
	m.fields = append(m.fields, fieldValue{f, v})
}

func (m *orderedMessage) addStruct(s *data.Schema, tree any) error {
	o, ok := tree.(data.Object)
	if !ok {
		return typed.Misfit(s, tree)
	}
	for i, f := range s.Fields {
		if err := m.addField(i, f.Schema, typed.Member(s, o, i)); err != nil {
			return typed.In(f.Name, err)
		}
	}
	return nil
}

// addField sets the field with the index i, also to a zero value.
func (m *orderedMessage) addField(i int, s *data.Schema, tree any) error {
	f := m.declared.Get(i)
	switch {
	case tree == nil && s.Optional && isList(s):
		m.add(m.declared.ByNumber(f.Number()+nullFlags), protoreflect.ValueOfBool(true))
		return nil
	case tree == nil && s.Optional:
		return nil
	case tree == nil:
		tree = s.Default
	}
	if !isList(s) {
		v, err := m.value(f, s, tree)
		m.add(f, v)
		return err
	}
	list := m.NewField(f)
	m.add(f, list)
	return m.fillList(list.List(), f, s, tree)
}

func (m *orderedMessage) fillList(list protoreflect.List, f protoreflect.FieldDescriptor, s *data.Schema, tree any) error {
	elements, entries, err := listOf(s, tree)
	for _, element := range elements {
		v, err := m.element(f, s.Element, element)
		if err != nil {
			return err
		}
		list.Append(v)
	}
	for i := 0; i < len(entries) && err == nil; i++ {
		entry := m.newMessage(f.Message())
		list.Append(protoreflect.ValueOfMessage(entry))
		switch err = entry.addField(0, s.Key, entries[i].Key); {
		case err != nil:
		case hasNames(s): // the value of a Protobuf map is wrapped like the element of an array
			var v protoreflect.Value
			v, err = m.element(entry.declared.Get(1), s.Element, entries[i].Value)
			entry.add(entry.declared.Get(1), v)
		default:
			err = entry.addField(1, s.Element, entries[i].Value)
		}
	}
	return err
}

func (m *orderedMessage) element(f protoreflect.FieldDescriptor, s *data.Schema, tree any) (protoreflect.Value, error) {
	if isWrapped(s) {
		wrapper := m.newMessage(f.Message())
		return protoreflect.ValueOfMessage(wrapper), wrapper.addField(0, s, tree)
	}
	if tree == nil {
		tree = s.Default
	}
	return m.value(f, s, tree)
}

// value converts a scalar or a struct.
func (m *orderedMessage) value(f protoreflect.FieldDescriptor, s *data.Schema, tree any) (protoreflect.Value, error) {
	switch f.Kind() {
	case protoreflect.MessageKind:
		inner := m.newMessage(f.Message())
		if s.Type == data.TypeStruct {
			return protoreflect.ValueOfMessage(inner), inner.addStruct(s, tree)
		}
		return protoreflect.ValueOfMessage(inner), inner.addLogical(s, tree)
	case protoreflect.Int32Kind:
		n, err := typed.Whole(s, tree)
		return protoreflect.ValueOfInt32(int32(n)), err
	case protoreflect.Int64Kind:
		n, err := typed.Whole(s, tree)
		return protoreflect.ValueOfInt64(n), err
	case protoreflect.FloatKind:
		x, err := typed.Float(s, tree)
		return protoreflect.ValueOfFloat32(float32(x)), err
	case protoreflect.DoubleKind:
		x, err := typed.Float(s, tree)
		return protoreflect.ValueOfFloat64(x), err
	case protoreflect.StringKind:
		text, err := validText(s, tree)
		return protoreflect.ValueOfString(text), err
	case protoreflect.BytesKind:
		b, err := typed.Bytes(s, tree)
		return protoreflect.ValueOfBytes(b), err
	}
	if b, ok := tree.(bool); ok {
		return protoreflect.ValueOfBool(b), nil
	}
	return protoreflect.Value{}, typed.Misfit(s, tree)
}

// addLogical fills one of the messages that logicalMessage names.
func (m *orderedMessage) addLogical(s *data.Schema, tree any) error {
	if typed.IsDecimal(s) {
		digits, err := typed.Bytes(s, tree)
		scale, _ := typed.Scale(s) // Bytes reports an invalid scale
		m.add(m.declared.Get(0), protoreflect.ValueOfBytes(digits))
		m.addNumbers(0, 0, int64(scale))
		return err
	}
	n, err := typed.Whole(s, tree)
	switch s.Name {
	case data.NameTimestamp:
		t := time.UnixMilli(n)
		m.addNumbers(t.Unix(), int64(t.Nanosecond()))
	case data.NameDate:
		year, month, day := time.Unix(n*24*60*60, 0).UTC().Date()
		m.addNumbers(int64(year), int64(month), int64(day))
	default:
		m.addNumbers(n/3600_000, n/60_000%60, n/1000%60, n%1000*1e6)
	}
	return err
}

// addNumbers sets the first fields, which are int32 or int64, and omits zeros.
func (m *orderedMessage) addNumbers(numbers ...int64) {
	for i, n := range numbers {
		switch f := m.declared.Get(i); {
		case n == 0:
		case f.Kind() == protoreflect.Int32Kind:
			m.add(f, protoreflect.ValueOfInt32(int32(n)))
		default:
			m.add(f, protoreflect.ValueOfInt64(n))
		}
	}
}
