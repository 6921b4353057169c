package schemaconvert

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// The field at place i of a struct has the number i+1. What Protobuf cannot say directly is said so:
//   - An element that may be null or is a list itself, and a value that is no struct, lie in a message …Value with one field.
//   - A map whose keys are not plain text is a list of messages with key and value.
//   - A list that is null, and not just empty, has a flag with its number + nullFlags.
//   - The first message has the whole schema in its option, as Kafka's JSON has it.
const (
	nullFlags     = 20_000
	wrapperSuffix = "Value"
	markSchema    = "connect.schema"
)

var protobufScalars = map[data.Type]string{
	data.TypeInt8: "int32", data.TypeInt16: "int32", data.TypeInt32: "int32", data.TypeInt64: "int64", data.TypeFloat32: "float",
	data.TypeFloat64: "double", data.TypeBoolean: "bool", data.TypeString: "string", data.TypeBytes: "bytes",
}

// The messages that are one value.
const (
	timestampMessage = "google.protobuf.Timestamp"
	dateMessage      = "google.type.Date"
	timeMessage      = "google.type.TimeOfDay"
	decimalMessage   = "confluent.type.Decimal"
)

// logicalMessage is "" where s is written as its type.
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

// protobufText is a file while it is derived.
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

// message names those within it by their numbers, which stay the same when fields are added. It returns its full name.
func (p *protobufText) message(name string, fields []data.Field, option string) string {
	at := len(p.messages)
	p.messages = append(p.messages, "")
	// Protobuf refuses two fields whose names in JSON are the same.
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

func writeProtobuf(dst []byte, s *data.Schema, tree any) ([]byte, error) {
	dst = append(dst, 0) // it is the first message of its file
	if s.Type == data.TypeStruct {
		return appendFields(dst, s, tree)
	}
	return appendField(dst, 1, s, tree)
}

func appendFields(dst []byte, s *data.Schema, tree any) (_ []byte, err error) {
	o, ok := tree.(data.Object)
	if !ok {
		return dst, typed.Misfit(s, tree)
	}
	for i, f := range s.Fields {
		if dst, err = appendField(dst, protowire.Number(i+1), f.Schema, typed.Member(s, o, i)); err != nil {
			return dst, typed.In(f.Name, err)
		}
	}
	return dst, nil
}

func appendField(dst []byte, number protowire.Number, s *data.Schema, tree any) ([]byte, error) {
	switch {
	case tree == nil && s.Optional && isList(s):
		return append(protowire.AppendTag(dst, number+nullFlags, protowire.VarintType), 1), nil
	case tree == nil && s.Optional:
		return dst, nil
	case tree == nil:
		tree = s.Default
	}
	if !isList(s) {
		return appendSingle(dst, number, s, tree)
	}
	elements, entries, err := listOf(s, tree)
	for i := 0; i < len(elements) && err == nil; i++ {
		dst, err = appendElement(dst, number, s.Element, elements[i])
	}
	appendValue := appendField
	if entries != nil && hasNames(s) {
		appendValue = appendElement
	}
	for i := 0; i < len(entries) && err == nil; i++ {
		var from int
		dst, from = begin(dst, number)
		if dst, err = appendField(dst, 1, s.Key, entries[i].Key); err == nil {
			dst, err = appendValue(dst, 2, s.Element, entries[i].Value)
		}
		dst = end(dst, from)
	}
	return dst, err
}

func appendElement(dst []byte, number protowire.Number, s *data.Schema, tree any) ([]byte, error) {
	if !isWrapped(s) {
		return appendField(dst, number, s, tree)
	}
	dst, from := begin(dst, number)
	dst, err := appendField(dst, 1, s, tree)
	return end(dst, from), err
}

// begin leaves one byte for the length of a message, which end sets.
func begin(dst []byte, number protowire.Number) (_ []byte, from int) {
	dst = append(protowire.AppendTag(dst, number, protowire.BytesType), 0)
	return dst, len(dst)
}

func end(dst []byte, from int) []byte {
	var room [binary.MaxVarintLen64]byte
	return slices.Replace(dst, from-1, from, binary.AppendUvarint(room[:0], uint64(len(dst)-from))...)
}

func appendSingle(dst []byte, number protowire.Number, s *data.Schema, tree any) (_ []byte, err error) {
	if message := logicalMessage(s); message != "" || s.Type == data.TypeStruct {
		dst, from := begin(dst, number)
		if message == "" {
			dst, err = appendFields(dst, s, tree)
		} else {
			dst, err = appendLogical(dst, message, s, tree)
		}
		return end(dst, from), err
	}
	switch s.Type {
	case data.TypeFloat32:
		return appendFloat(protowire.AppendTag(dst, number, protowire.Fixed32Type), s, tree)
	case data.TypeFloat64:
		return appendFloat(protowire.AppendTag(dst, number, protowire.Fixed64Type), s, tree)
	case data.TypeBoolean:
		return appendBoolean(protowire.AppendTag(dst, number, protowire.VarintType), s, tree)
	case data.TypeString:
		text, err := validText(s, tree)
		return protowire.AppendString(protowire.AppendTag(dst, number, protowire.BytesType), text), err
	case data.TypeBytes:
		b, err := typed.Bytes(s, tree)
		return protowire.AppendBytes(protowire.AppendTag(dst, number, protowire.BytesType), b), err
	}
	n, err := typed.Whole(s, tree)
	return protowire.AppendVarint(protowire.AppendTag(dst, number, protowire.VarintType), uint64(n)), err
}

func appendLogical(dst []byte, message string, s *data.Schema, tree any) ([]byte, error) {
	if message == decimalMessage {
		digits, err := typed.Bytes(s, tree)
		scale, _ := typed.Scale(s) // Bytes tells what is wrong with it
		return appendNumbers(protowire.AppendBytes(protowire.AppendTag(dst, 1, protowire.BytesType), digits), 0, 0, int64(scale)), err
	}
	n, err := typed.Whole(s, tree)
	switch message {
	case timestampMessage:
		t := time.UnixMilli(n)
		return appendNumbers(dst, t.Unix(), int64(t.Nanosecond())), err
	case dateMessage:
		year, month, day := time.Unix(n*24*60*60, 0).UTC().Date()
		return appendNumbers(dst, int64(year), int64(month), int64(day)), err
	}
	return appendNumbers(dst, n/3600_000, n/60_000%60, n/1000%60, n%1000*1e6), err
}

// appendNumbers writes the fields 1, 2 and so on, but for zeros.
func appendNumbers(dst []byte, numbers ...int64) []byte {
	for i, n := range numbers {
		if n != 0 {
			dst = protowire.AppendVarint(protowire.AppendTag(dst, protowire.Number(i+1), protowire.VarintType), uint64(n))
		}
	}
	return dst
}
