package protobuf

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// write returns the text of a file. Messages keep their order, by which records name them.
func write(file linker.File) (string, error) {
	w := writer{extensions: linker.ResolverFromFile(file)}
	if file.Syntax() == protoreflect.Editions {
		return "", errors.New("a descriptor with an edition is not read yet; send the text of the file")
	}
	w.line("syntax = %q;", file.Syntax())
	if file.Package() != "" {
		w.line("package %s;", file.Package())
	}
	for i := range each(file.Imports()) {
		w.line("import %s%s;", map[bool]string{true: "public "}[i.IsPublic], quote(i.Path()))
	}
	w.optionLines(file)
	w.declarations(file)
	for s := range each(file.Services()) {
		w.block("service", s, func() {
			stream := map[bool]string{true: "stream "}
			for m := range each(s.Methods()) {
				w.line("rpc %s(%s.%s) returns (%s.%s) {", m.Name(), stream[m.IsStreamingClient()], m.Input().FullName(),
					stream[m.IsStreamingServer()], m.Output().FullName())
				w.optionLines(m)
				w.line("}")
			}
		})
	}
	return w.text.String(), w.err
}

type writer struct {
	text       strings.Builder
	depth      int
	extensions linker.Resolver
	err        error
}

func (w *writer) line(format string, args ...any) {
	w.text.WriteString(strings.Repeat("  ", w.depth) + fmt.Sprintf(format, args...) + "\n")
}

func (w *writer) block(word string, d protoreflect.Descriptor, inside func()) {
	w.line("%s %s {", word, d.Name())
	w.depth++
	w.optionLines(d)
	inside()
	w.depth--
	w.line("}")
}

// scope is a file or a message.
type scope interface {
	Messages() protoreflect.MessageDescriptors
	Enums() protoreflect.EnumDescriptors
	Extensions() protoreflect.ExtensionDescriptors
}

func (w *writer) declarations(s scope) {
	for m := range each(s.Messages()) {
		if !m.IsMapEntry() {
			w.block("message", m, func() { w.message(m) })
		}
	}
	for e := range each(s.Enums()) {
		w.block("enum", e, func() {
			for v := range each(e.Values()) {
				w.line("%s = %d%s;", v.Name(), v.Number(), bracketed(w.options(v)))
			}
			for r := range each(e.ReservedRanges()) {
				w.line("reserved %d to %d;", r[0], r[1])
			}
			w.reserved(e.ReservedNames())
		})
	}
	for f := range each(s.Extensions()) {
		w.line("extend .%s {", f.ContainingMessage().FullName())
		w.field(f)
		w.line("}")
	}
}

func (w *writer) message(m message) {
	for f := range each(m.Fields()) {
		switch o := oneofOf(f); {
		case o == nil:
			w.field(f)
		case o.Fields().Get(0) == f:
			w.block("oneof", o, func() {
				for f := range each(o.Fields()) {
					w.field(f)
				}
			})
		}
	}
	for r := range each(m.ReservedRanges()) {
		w.line("reserved %d to %d;", r[0], r[1]-1)
	}
	w.reserved(m.ReservedNames())
	for r := range each(m.ExtensionRanges()) {
		w.line("extensions %d to %d;", r[0], r[1]-1)
	}
	w.declarations(m)
}

func (w *writer) reserved(names protoreflect.Names) {
	for name := range each(names) {
		w.line("reserved %s;", quote(string(name)))
	}
}

func (w *writer) field(f field) {
	if f.Kind() == protoreflect.GroupKind {
		w.err = fmt.Errorf("a descriptor with a group (%s) is not read yet; send the text of the file", f.FullName())
	}
	label, options := "", w.options(f)
	if !f.IsMap() && oneofOf(f) == nil && (f.Cardinality() != protoreflect.Optional || f.HasOptionalKeyword()) {
		label = f.Cardinality().String() + " "
	}
	if f.HasDefault() {
		value := protodesc.ToFieldDescriptorProto(f).GetDefaultValue()
		if wireKind(f) == protoreflect.StringKind {
			value = w.value(f, f.Default())
		}
		options = append(options, "default = "+value)
	}
	if !f.IsExtension() && f.JSONName() != camelCase(string(f.Name())) {
		options = append(options, "json_name = "+quote(f.JSONName()))
	}
	w.line("%s%s %s = %d%s;", label, typeName(f), f.Name(), f.Number(), bracketed(options))
}

func camelCase(name string) string {
	words := strings.Split(name, "_")
	for i := 1; i < len(words); i++ {
		if words[i] != "" {
			words[i] = strings.ToUpper(words[i][:1]) + words[i][1:]
		}
	}
	return strings.Join(words, "")
}

func bracketed(options []string) string {
	if len(options) == 0 {
		return ""
	}
	return " [" + strings.Join(options, ", ") + "]"
}

func (w *writer) optionLines(d protoreflect.Descriptor) {
	for _, o := range w.options(d) {
		w.line("option %s;", o)
	}
}

// options parses the options again, now that the extensions that the file imports are known.
func (w *writer) options(d protoreflect.Descriptor) []string {
	b, err := proto.Marshal(d.Options())
	if len(b) == 0 || err != nil {
		w.err = errors.Join(w.err, err)
		return nil
	}
	options := d.Options().ProtoReflect().New()
	w.err = errors.Join(w.err, Unmarshal(b, options.Interface(), proto.UnmarshalOptions{Resolver: w.extensions, RecursionLimit: maxNesting}))
	return w.settings(options, "(.%s)", " = ")
}

// settings returns a line for each value of a message, in a deterministic order.
func (w *writer) settings(m protoreflect.Message, extension, is string) (lines []string) {
	var fields []field
	for f := range m.Range {
		fields = append(fields, f)
	}
	slices.SortFunc(fields, func(a, b field) int { return int(a.Number() - b.Number()) })
	for _, f := range fields {
		name := string(f.Name())
		if f.IsExtension() {
			name = fmt.Sprintf(extension, f.FullName())
		}
		switch v, before := m.Get(f), len(lines); {
		case f.IsMap():
			for k, v := range v.Map().Range {
				lines = append(lines, name+is+"{ key: "+w.value(f.MapKey(), k.Value())+" value: "+w.value(f.MapValue(), v)+" }")
			}
			slices.Sort(lines[before:])
		case f.IsList():
			for element := range each(v.List()) {
				lines = append(lines, name+is+w.value(f, element))
			}
		default:
			lines = append(lines, name+is+w.value(f, v))
		}
	}
	return lines
}

func (w *writer) value(f field, v protoreflect.Value) string {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return "{ " + strings.Join(w.settings(v.Message(), "[%s]", ": "), " ") + " }"
	case protoreflect.StringKind:
		return quote(v.String())
	case protoreflect.BytesKind:
		return quote(string(v.Bytes()))
	case protoreflect.EnumKind:
		if named := f.Enum().Values().ByNumber(v.Enum()); named != nil {
			return string(named.Name())
		}
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return strings.TrimPrefix(strings.ToLower(v.String()), "+")
	}
	return v.String()
}

// quote writes a string of any bytes. Protobuf reads all of Go's escapes.
func quote(s string) string { return strconv.Quote(s) }
