package schemaconvert

import (
	"encoding/binary"
	"errors"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/protobuf"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var errNoMessage = errors.New("the id is not followed by the place of a message in the schema")

// protobufFile is a schema. Each record says which of its messages it is.
type protobufFile struct {
	file       protoreflect.FileDescriptor
	tops       map[protoreflect.FullName]protobufTop
	spareSlots *int // see maxSlots
	cuts       cuts
}

func newProtobufFile(file protoreflect.FileDescriptor, slots int) protobufFile {
	return protobufFile{file, map[protoreflect.FullName]protobufTop{}, &slots, nil}
}

// protobufTop is a message that is a whole record.
type protobufTop struct {
	schema      *data.Schema
	finite, own bool
	compiled    *compiledMessage // may be nil
}

func parseProtobuf(s schema.Schema, find finder, c cuts) (layout, error) {
	parsed, err := schema.Parse(protobuf.Language{}, s, find)
	if err != nil {
		return layout{}, err
	}
	f := newProtobufFile(parsed.(*protobuf.Schema).File, maxSlots)
	f.cuts = c
	l := layout{decode: f.decode}
	if messages := f.file.Messages(); messages.Len() > 0 && f.top(messages.Get(0)).own {
		l.root = f.top(messages.Get(0)).schema
	}
	return l, nil
}

func (f protobufFile) decode(payload []byte) (data.Value, error) {
	d, payload := f.named(payload)
	if d == nil {
		return f.cuts.decodedValue(nil, false, nil, errNoMessage)
	}
	top := f.top(d)
	var m proto.Message = top.compiled
	if top.compiled == nil {
		m = dynamicpb.NewMessage(d)
	} else {
		defer top.compiled.reset()
	}
	options := proto.UnmarshalOptions{Merge: true, AllowPartial: true, DiscardUnknown: true, RecursionLimit: data.MaxDepth}
	if protobuf.Unmarshal(payload, m, options) != nil {
		return f.cuts.decodedValue(nil, false, nil, errDamaged)
	}
	r := protobufReader{own: top.own, budget: typed.BudgetOf(len(payload))}
	tree, err := r.message(top.schema, m.ProtoReflect(), 0)
	return f.cuts.decodedValue(top.schema, top.finite, tree, err)
}

// named reads the message indexes: their count, then the indexes. A single 0 is the first message.
func (f protobufFile) named(b []byte) (d protoreflect.MessageDescriptor, rest []byte) {
	count, size := binary.Varint(b)
	if size <= 0 || count < 0 {
		return nil, nil
	}
	b = b[size:]
	for messages, left := f.file.Messages(), max(count, 1); left > 0; left-- {
		var index int64
		if count > 0 {
			index, size = binary.Varint(b)
			b = b[max(size, 0):]
		}
		if size <= 0 || index < 0 || index >= int64(messages.Len()) {
			return nil, nil
		}
		d = messages.Get(int(index))
		messages = d.Messages()
	}
	return d, b
}

func (f protobufFile) top(d protoreflect.MessageDescriptor) protobufTop {
	top, ok := f.tops[d.FullName()]
	if ok {
		return top
	}
	if tree, err := data.ParseJSON([]byte(protobuf.Params(d)[markSchema])); err == nil && f.file.Package() == ownName {
		top.schema, err = typed.ReadSchema(tree, new(typed.BudgetOf(schema.MaxSchemaBytes)))
		top.finite, top.own = true, err == nil
	}
	if !top.own {
		p := protobufSchemas{structs: map[protoreflect.FullName]*data.Schema{}}
		top.schema = p.message(d, nil)
		top.finite = !p.anyScale && isFinite(top.schema)
	}
	top.compiled = compileMessage(d, f.spareSlots)
	f.tops[d.FullName()] = top
	return top
}

// protobufSchemas describes the messages of other producers. The members of a oneof become ordinary fields.
type protobufSchemas struct {
	structs  map[protoreflect.FullName]*data.Schema
	anyScale bool // a decimal does not declare its scale, so no schema describes it
}

func isWellKnownWrapper(d protoreflect.MessageDescriptor) bool {
	return d.ParentFile().Path() == "google/protobuf/wrappers.proto" && d.Fields().Len() == 1 && d.Fields().Get(0).Message() == nil
}

func isJSON(d protoreflect.MessageDescriptor) bool {
	return d.ParentFile().Path() == "google/protobuf/struct.proto"
}

// message has the options of declared, which is nil at the top.
func (p *protobufSchemas) message(d protoreflect.MessageDescriptor, declared protoreflect.FieldDescriptor) *data.Schema {
	switch name := d.FullName(); {
	case name == timestampMessage: // only text holds its nanoseconds
		return &data.Schema{Type: data.TypeString, Name: data.NameZonedTimestamp}
	case name == dateMessage:
		return &data.Schema{Type: data.TypeInt32, Name: data.NameDate}
	case name == timeMessage:
		return &data.Schema{Type: data.TypeInt64, Name: data.NameMicroTime}
	case name == decimalMessage:
		s := &data.Schema{Type: data.TypeBytes, Name: data.NameDecimal}
		if declared != nil {
			s.Parameters = map[string]string{data.ParameterScale: protobuf.Params(declared)["scale"]}
		}
		p.anyScale = p.anyScale || typed.CheckName(s) != nil
		return s
	case isJSON(d):
		return anyJSON
	case isWellKnownWrapper(d):
		return p.single(d.Fields().Get(0), declared)
	case p.structs[name] != nil:
		return p.structs[name]
	}
	s := &data.Schema{Type: data.TypeStruct, Name: string(d.FullName()), Fields: make([]data.Field, d.Fields().Len())}
	if typed.CheckName(s) != nil {
		s.Name = ""
	}
	p.structs[d.FullName()] = s // its fields may lead back to it
	for i := range s.Fields {
		f := d.Fields().Get(i)
		s.Fields[i].Name = string(f.Name())
		switch {
		case f.IsMap():
			s.Fields[i].Schema = &data.Schema{Type: data.TypeMap, Key: p.single(f.MapKey(), f), Element: p.single(f.MapValue(), f)}
		case f.IsList():
			s.Fields[i].Schema = &data.Schema{Type: data.TypeArray, Element: p.single(f, f)}
		default:
			s.Fields[i].Schema = withOptional(p.single(f, f), f.HasPresence())
		}
	}
	return s
}

func (p *protobufSchemas) single(f, declared protoreflect.FieldDescriptor) *data.Schema {
	t := data.TypeInt64
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return p.message(f.Message(), declared)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind: // half of them are beyond an int64
		return data.DecimalSchema(0, false)
	case protoreflect.BoolKind:
		t = data.TypeBoolean
	case protoreflect.StringKind, protoreflect.EnumKind:
		t = data.TypeString
	case protoreflect.BytesKind:
		t = data.TypeBytes
	case protoreflect.FloatKind:
		t = data.TypeFloat32
	case protoreflect.DoubleKind:
		t = data.TypeFloat64
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		t = data.TypeInt32
	}
	return &data.Schema{Type: t}
}

func isOwnWrapper(d protoreflect.MessageDescriptor) bool {
	return strings.HasSuffix(string(d.Name()), wrapperSuffix) && d.Fields().Len() > 0
}
