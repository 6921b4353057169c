package schemaconvert

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Field i of a struct has the number i+1. What Protobuf cannot express directly is represented as follows:
//   - A nullable or list element, and a top-level value that is not a struct, are wrapped in a message …Value with one field.
//   - A map whose keys are not plain text is a list of messages with key and value.
//   - A list that is null, and not just empty, has a flag with its number + nullFlags.
//   - The first message has the whole schema in its option, in the JSON of Kafka's JsonConverter.
const (
	nullFlags     = 20_000
	wrapperSuffix = "Value"
	markSchema    = "connect.schema"
)

var protobufScalars = map[data.Type]string{
	data.TypeInt8: "int32", data.TypeInt16: "int32", data.TypeInt32: "int32", data.TypeInt64: "int64", data.TypeFloat32: "float",
	data.TypeFloat64: "double", data.TypeBoolean: "bool", data.TypeString: "string", data.TypeBytes: "bytes",
}

// The well-known messages that represent one value.
const (
	timestampMessage = "google.protobuf.Timestamp"
	dateMessage      = "google.type.Date"
	timeMessage      = "google.type.TimeOfDay"
	decimalMessage   = "confluent.type.Decimal"
)

// logicalMessage returns "" if s is written as its plain type.
func logicalMessage(s *data.Schema) string {
	switch {
	case s.Name == data.NameTimestamp && s.Type == data.TypeInt64:
		return timestampMessage
	case s.Name == data.NameDate && s.Type == data.TypeInt32:
		return dateMessage
	case s.Name == data.NameTime && s.Type == data.TypeInt32:
		return timeMessage
	case typed.IsDecimal(s):
		return decimalMessage
	}
	return ""
}

func isList(s *data.Schema) bool    { return s.Type == data.TypeArray || s.Type == data.TypeMap }
func isWrapped(s *data.Schema) bool { return s.Optional || isList(s) }

// protobufText is the state of deriving a Protobuf file.
type protobufText struct {
	messages []string
	imports  map[string]bool
}

func deriveProtobuf(s *data.Schema) (string, error) {
	whole, err := typed.Payload{}.AppendSchema(nil, s)
	p := protobufText{imports: map[string]bool{"confluent/meta.proto": true}}
	option := fmt.Sprintf("  option (.confluent.message_meta) = {params: [{key: %q, value: %+q}]};\n", markSchema, whole)
	if s.Type == data.TypeStruct {
		p.message("Record", s.Fields, option)
	} else {
		p.message(wrapperSuffix, []data.Field{{Name: "value", Schema: s}}, option)
	}
	text := "syntax = \"proto3\";\npackage " + ownName + ";\n"
	for _, name := range slices.Sorted(maps.Keys(p.imports)) {
		text += "import \"" + name + "\";\n"
	}
	return text + strings.Join(p.messages, ""), err
}

// message names nested messages by their field numbers, which stay the same when fields are added. It returns its full name.
func (p *protobufText) message(name string, fields []data.Field, option string) string {
	at := len(p.messages)
	p.messages = append(p.messages, "")
	// Protobuf rejects two fields whose names in JSON are the same.
	taken := names{fold: func(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }}
	var lines, flags []string
	for i, f := range fields {
		valid, way := taken.take(identifier(f.Name)), name+"_"+strconv.Itoa(i+1)
		lines = append(lines, fmt.Sprintf("  %s %s = %d%s;\n", p.fieldType(f.Schema, way), valid, i+1, scaleOption(f.Schema)))
		flags = append(flags, valid+"_is_null")
	}
	for i, f := range fields {
		if f.Schema.Optional && isList(f.Schema) {
			lines = append(lines, fmt.Sprintf("  bool %s = %d;\n", taken.take(flags[i]), i+1+nullFlags))
		}
	}
	p.messages[at] = "\nmessage " + name + " {\n" + option + strings.Join(lines, "") + "}\n"
	return "." + ownName + "." + name
}

func (p *protobufText) fieldType(s *data.Schema, way string) string {
	switch {
	case s.Type == data.TypeArray:
		return "repeated " + p.element(s.Element, way)
	case s.Type == data.TypeMap && hasNames(s):
		return "map<string, " + p.element(s.Element, way) + ">"
	case s.Type == data.TypeMap:
		return "repeated " + p.message(way+"_Entry", entrySchema(s).Fields, "")
	case s.Optional:
		return "optional " + p.single(s, way)
	}
	return p.single(s, way)
}

func (p *protobufText) element(s *data.Schema, way string) string {
	if isWrapped(s) {
		return p.message(way+"_"+wrapperSuffix, []data.Field{{Name: "value", Schema: s}}, "")
	}
	return p.single(s, way)
}

func (p *protobufText) single(s *data.Schema, way string) string {
	if s.Type == data.TypeStruct {
		return p.message(way, s.Fields, "")
	}
	if name := logicalMessage(s); name != "" {
		p.imports[strings.ToLower(strings.ReplaceAll(name, ".", "/"))+".proto"] = true
		return "." + name
	}
	return protobufScalars[s.Type]
}

// scaleOption tells other readers the scale of a decimal.
func scaleOption(s *data.Schema) string {
	if isList(s) && !isWrapped(s.Element) {
		s = s.Element
	}
	scale, err := typed.Scale(s)
	if !typed.IsDecimal(s) || err != nil {
		return ""
	}
	return fmt.Sprintf(` [(.confluent.field_meta) = {params: [{key: "scale", value: "%d"}]}]`, scale)
}
