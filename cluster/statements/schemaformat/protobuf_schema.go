package schemaformat

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/protobuf"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// protobufLayout is a file. Each record says which of its messages it is.
type protobufLayout struct {
	file     protoreflect.FileDescriptor
	messages map[protoreflect.FullName]*node
}

func parseProtobuf(s schema.Schema, find finder) (layout, error) {
	parsed, err := schema.Parse(protobuf.Language{}, s, find)
	if err != nil {
		return nil, err
	}
	l := &protobufLayout{parsed.(*protobuf.Schema).File, map[protoreflect.FullName]*node{}}
	l.declare(l.file.Messages())
	return l, nil
}

// declare makes all nodes now, so that readers share them without a lock.
func (l *protobufLayout) declare(messages protoreflect.MessageDescriptors) {
	for i := range messages.Len() {
		l.message(messages.Get(i))
		l.declare(messages.Get(i).Messages())
	}
}

func (l *protobufLayout) derived() bool { return l.file.Package() == ownName }

func (l *protobufLayout) root() *node {
	if l.file.Messages().Len() == 0 {
		return &node{}
	}
	return l.messages[l.file.Messages().Get(0).FullName()]
}

func (l *protobufLayout) message(d protoreflect.MessageDescriptor) *node {
	n := l.messages[d.FullName()]
	if n != nil {
		return n
	}
	n = &node{t: row.Of(row.Struct), wire: protowire.BytesType}
	l.messages[d.FullName()] = n
	for i := range d.Fields().Len() {
		f := d.Fields().Get(i)
		m := member{
			name: string(f.Name()), number: f.Number(), required: f.Cardinality() == protoreflect.Required,
			implicit: !f.HasPresence(), packed: f.IsPacked(),
		}
		if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
			m.oneof = string(o.Name())
		}
		switch {
		case f.IsMap():
			m.node = &node{t: row.Of(row.Map), key: l.value(f.MapKey(), f), element: l.value(f.MapValue(), f)}
		case f.IsList():
			m.node = &node{t: row.Of(row.Array), element: l.value(f, f)}
		default:
			m.node = l.value(f, f)
		}
		n.fields = append(n.fields, m)
	}
	return n
}

// value returns the node of one value of f. The options come from declared, which differs from f for a map's key and value.
func (l *protobufLayout) value(f, declared protoreflect.FieldDescriptor) *node {
	switch f.Kind() {
	case protoreflect.GroupKind:
		return &node{}
	case protoreflect.EnumKind:
		return protobufEnum(f.Enum())
	case protoreflect.MessageKind:
		if n := wellKnown(f.Message(), declared); n != nil {
			return n
		}
		return l.message(f.Message())
	}
	return protobufScalar(f.Kind())
}

// protobufText is the state of deriving a Protobuf file.
type protobufText struct {
	messages []string
	imports  map[string]bool
}

func deriveProtobuf(s format.Spec, earlier row.Type) (string, error) {
	t := typeOf(s)
	if t.Kind != row.Struct { // a record is always a message
		t = row.Type{Kind: row.Struct, Fields: s.Columns}
	}
	p := protobufText{imports: map[string]bool{}}
	err := errors.Join(checkNames(t), p.message("Row", extended(earlier, t)))
	text := "syntax = \"proto3\";\npackage " + ownName + ";\n"
	for _, name := range slices.Sorted(maps.Keys(p.imports)) {
		text += "import \"" + name + "\";\n"
	}
	return text + strings.Join(p.messages, ""), err
}

func (p *protobufText) message(name string, t row.Type) error {
	at := len(p.messages)
	p.messages = append(p.messages, "")
	var fields strings.Builder
	for i, f := range t.Fields {
		inner, form := f.Type, "optional %s"
		switch f.Type.Kind {
		case row.Array:
			inner, form = *f.Type.Element, "repeated %s"
		case row.Map:
			inner, form = *f.Type.Element, "map<string, %s>"
		}
		typeName, options := p.scalar(inner)
		switch inner.Kind {
		case row.Array, row.Map:
			return fmt.Errorf("%s: it has no %s directly in an ARRAY or a MAP; put a STRUCT between them, or use AVRO", f.Name, inner.Kind)
		case row.Struct:
			if len(inner.Fields) == 0 || strings.Count(name, "_")+1 >= maxLevels { // the next version would not find its number
				return fmt.Errorf("%s: a STRUCT needs a field, and lies in fewer than %d others", f.Name, maxLevels)
			}
			typeName = fmt.Sprintf("%s_%d", name, i+1)
			if err := p.message(typeName, inner); err != nil {
				return err
			}
			typeName = "." + ownName + "." + typeName // no field hides it then
		}
		fmt.Fprintf(&fields, "  %s %s = %d%s;\n", fmt.Sprintf(form, typeName), f.Name, i+1, options)
	}
	p.messages[at] = "\nmessage " + name + " {\n" + fields.String() + "}\n"
	return nil
}

func (p *protobufText) scalar(t row.Type) (name, options string) {
	switch t.Kind {
	case row.Boolean:
		return "bool", ""
	case row.Int:
		return "int32", ""
	case row.BigInt:
		return "int64", ""
	case row.Double:
		return "double", ""
	case row.Bytes:
		return "bytes", ""
	case row.Timestamp:
		p.imports["google/protobuf/timestamp.proto"] = true
		return ".google.protobuf.Timestamp", ""
	case row.Date:
		p.imports["google/type/date.proto"] = true
		return ".google.type.Date", ""
	case row.Time:
		p.imports["google/type/timeofday.proto"] = true
		return ".google.type.TimeOfDay", ""
	case row.Decimal:
		p.imports["confluent/type/decimal.proto"], p.imports["confluent/meta.proto"] = true, true
		const meta = ` [(.confluent.field_meta) = {params: [{key: "precision", value: "%d"}, {key: "scale", value: "%d"}]}]`
		return ".confluent.type.Decimal", fmt.Sprintf(meta, t.Precision, t.Scale)
	}
	return "string", ""
}
