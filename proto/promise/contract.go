package promise

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
)

// Contract returns a line for every method, field and enum value of a protobuf package that the test links, with numbers and types.
func Contract(pkg protoreflect.FullName) []string {
	var have []string
	add := func(format string, a ...any) { have = append(have, fmt.Sprintf(format, a...)) }
	protoregistry.GlobalFiles.RangeFilesByPackage(pkg, func(f protoreflect.FileDescriptor) bool {
		for i := range f.Services().Len() {
			methods := f.Services().Get(i).Methods()
			for j := range methods.Len() {
				m := methods.Get(j)
				add("rpc %s (%s%s) returns (%s%s)", m.FullName(),
					stream(m.IsStreamingClient()), m.Input().FullName(), stream(m.IsStreamingServer()), m.Output().FullName())
			}
		}
		enums(f.Enums(), add)
		messages(f.Messages(), add)
		return true
	})
	return have
}

func stream(yes bool) string {
	if yes {
		return "stream "
	}
	return ""
}

func messages(all protoreflect.MessageDescriptors, add func(string, ...any)) {
	for i := range all.Len() {
		m := all.Get(i)
		for j := range m.Fields().Len() {
			f := m.Fields().Get(j)
			kind := f.Kind().String()
			if f.Message() != nil {
				kind = string(f.Message().FullName())
			} else if f.Enum() != nil {
				kind = string(f.Enum().FullName())
			}
			how := strings.TrimPrefix(f.Cardinality().String()+" ", "optional ")
			if f.HasPresence() && f.Message() == nil {
				how = "optional "
			}
			if in := f.ContainingOneof(); in != nil && !in.IsSynthetic() {
				how = "oneof " + string(in.Name()) + " "
			}
			add("field %s = %d %s%s", f.FullName(), f.Number(), how, kind)
		}
		enums(m.Enums(), add)
		messages(m.Messages(), add)
	}
}

func enums(all protoreflect.EnumDescriptors, add func(string, ...any)) {
	for i := range all.Len() {
		values := all.Get(i).Values()
		for j := range values.Len() {
			add("value %s.%s = %d", all.Get(i).FullName(), values.Get(j).Name(), values.Get(j).Number())
		}
	}
}
