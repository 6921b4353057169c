package schemaconvert_test

import (
	"fmt"
	"math"
	"math/big"
	"math/rand/v2"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// generator makes random schemas as other producers write them, and values for the libraries to encode.
type generator struct {
	*rand.Rand
	named    int      // counts the named types
	messages []string // Protobuf: the declarations so far
}

func pick[T any](g *generator, among ...T) T { return among[g.IntN(len(among))] }

func (g *generator) name() string {
	g.named++
	return fmt.Sprint("T", g.named)
}

func (g *generator) long() int64 {
	return pick(g, 0, math.MinInt64, math.MaxInt64, g.Int64()>>g.IntN(63), -g.Int64()>>g.IntN(63))
}
func (g *generator) int() int32 { return pick(g, math.MinInt32, math.MaxInt32, int32(g.long())) }
func (g *generator) double() float64 {
	return pick(g, 0, math.Inf(-1), math.NaN(), g.NormFloat64(), g.NormFloat64()*1e30)
}
func (g *generator) text() string {
	return pick(g, "", "a", "größe 😀", "\x00\"", strings.Repeat("long ", 40))
}
func (g *generator) instant() time.Time { return time.UnixMilli(g.Int64N(8e12) - 4e12).UTC() }

// avroType is a schema with a source of its values.
type avroType struct {
	text  string
	value func() any
}

func (g *generator) avroScalar() avroType {
	logical := func(base, name string) string { return `{"type":"` + base + `","logicalType":"` + name + `"}` }
	decimal := func() any { return big.NewRat(g.Int64N(2e12)-1e12, 1000) }
	return pick(g,
		avroType{`"boolean"`, func() any { return g.IntN(2) == 0 }},
		avroType{`"int"`, func() any { return g.int() }},
		avroType{`"long"`, func() any { return g.long() }},
		avroType{`"float"`, func() any { return float32(g.double()) }},
		avroType{`"double"`, func() any { return g.double() }},
		avroType{`"string"`, func() any { return g.text() }},
		avroType{`"bytes"`, func() any { return []byte(g.text() + pick(g, "", "\xff")) }},
		avroType{`{"type":"enum","name":"` + g.name() + `","symbols":["X","Y","Z"]}`, func() any { return pick(g, "X", "Y", "Z") }},
		avroType{`{"type":"fixed","name":"` + g.name() + `","size":2}`, func() any { return []byte{byte(g.Uint32()), 0xff} }},
		avroType{`{"type":"bytes","logicalType":"decimal","precision":15,"scale":3}`, decimal},
		avroType{`{"type":"fixed","name":"` + g.name() + `","size":9,"logicalType":"decimal","precision":15,"scale":3}`, decimal},
		avroType{logical("int", "date"), func() any { return g.instant().Truncate(24 * time.Hour) }},
		avroType{logical("int", "time-millis"), func() any { return time.Duration(g.IntN(86_400_000)) * time.Millisecond }},
		avroType{logical("long", "timestamp-millis"), func() any { return g.instant() }},
		avroType{logical("long", "timestamp-micros"), func() any { return g.instant() }},
	)
}

func (g *generator) avroRecord(depth int) avroType {
	var texts []string
	var fields []avroType
	for i := range 1 + g.IntN(pick(g, 4, 4, 4, 20)) {
		fields = append(fields, g.avroNullable(depth))
		texts = append(texts, fields[i].text)
	}
	return avroType{record(g.name(), texts...), func() any {
		m := map[string]any{}
		for i, f := range fields {
			m[string(rune('a'+i))] = f.value()
		}
		return m
	}}
}

func (g *generator) avroNullable(depth int) avroType {
	t := g.avroRequired(depth)
	switch g.IntN(8) {
	case 0, 1:
		return avroType{`["null",` + t.text + `]`, func() any { return pick(g, nil, t.value(), t.value()) }}
	case 2:
		return avroType{`[` + t.text + `,"null"]`, func() any { return pick(g, nil, t.value(), t.value()) }}
	case 3:
		return avroType{`["int","null","long"]`, func() any { return pick[any](g, nil, g.int(), g.long()) }}
	}
	return t
}

func (g *generator) avroRequired(depth int) avroType {
	if depth == 0 || g.IntN(2) == 0 {
		return g.avroScalar()
	}
	switch element := g.avroNullable(depth - 1); g.IntN(3) {
	case 0:
		return avroType{`{"type":"array","items":` + element.text + `}`, func() any {
			elements := make([]any, g.IntN(4))
			for i := range elements {
				elements[i] = element.value()
			}
			return elements
		}}
	case 1:
		return avroType{`{"type":"map","values":` + element.text + `}`, func() any {
			entries := map[string]any{}
			for range g.IntN(4) {
				entries[g.text()] = element.value()
			}
			return entries
		}}
	}
	return g.avroRecord(depth - 1)
}

func (g *generator) protobufFile() string {
	g.protobufMessage(2)
	return `syntax = "proto3"; import "google/protobuf/timestamp.proto"; enum E { X = 0; Y = 1; Z = -2; } ` + strings.Join(g.messages, " ")
}

func (g *generator) protobufMessage(depth int) string {
	at, name, fields := len(g.messages), g.name(), ""
	g.messages = append(g.messages, "")
	for i := range 1 + g.IntN(6) {
		t := pick(g, "bool", "int32", "sint32", "sfixed32", "uint32", "fixed32", "int64", "sint64", "sfixed64", "uint64", "fixed64",
			"float", "double", "string", "bytes", "E", "google.protobuf.Timestamp")
		if depth > 0 && g.IntN(4) == 0 {
			t = g.protobufMessage(depth - 1)
		}
		form := pick(g, "%s %c = %d;", "%s %c = %d;", "optional %s %c = %d;", "repeated %s %c = %d;", "map<string, %s> %c = %d;",
			"oneof o_%[2]c { %[1]s %[2]c = %[3]d; }")
		fields += fmt.Sprintf(form, t, 'a'+i, 1+i*i*40)
	}
	g.messages[at] = "message " + name + " { " + fields + " }"
	return name
}

// fill sets most fields of m.
func (g *generator) fill(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	if m.Descriptor().Name() == "Timestamp" {
		t := g.instant()
		m.Set(fields.Get(0), protoreflect.ValueOf(t.Unix()))
		m.Set(fields.Get(1), protoreflect.ValueOf(int32(t.Nanosecond())))
		return
	}
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case f.IsMap():
			for range g.IntN(4) {
				entries := m.Mutable(f).Map()
				entries.Set(protoreflect.ValueOf(g.text()).MapKey(), g.protobufValue(f.MapValue(), entries.NewValue()))
			}
		case f.IsList():
			for range g.IntN(4) {
				list := m.Mutable(f).List()
				list.Append(g.protobufValue(f, list.NewElement()))
			}
		case g.IntN(4) > 0:
			m.Set(f, g.protobufValue(f, m.NewField(f)))
		}
	}
}

func (g *generator) protobufValue(f protoreflect.FieldDescriptor, zero protoreflect.Value) protoreflect.Value {
	if f.Message() != nil {
		g.fill(zero.Message())
		return zero
	}
	for _, v := range []any{
		g.IntN(2) == 0, g.int(), uint32(g.int()), g.long(), uint64(g.long()), float32(g.double()), g.double(), g.text(),
		[]byte(g.text()), pick[protoreflect.EnumNumber](g, 0, 1, -2),
	} {
		if fmt.Sprintf("%T", v) == fmt.Sprintf("%T", zero.Interface()) {
			return protoreflect.ValueOf(v)
		}
	}
	return zero
}
