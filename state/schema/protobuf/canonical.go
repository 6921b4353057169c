package protobuf

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Canonical returns a value that is the same for the spellings in which other registries store a file: with relative or full type
// names, and with imports and fields in any order. The order of messages counts, because a record names its message by index. The
// value is empty if the file cannot be encoded.
func (s *Schema) Canonical() string {
	file := protodesc.ToFileDescriptorProto(s.File)
	for _, i := range file.PublicDependency {
		file.Dependency[i] += " public"
	}
	slices.Sort(file.Dependency)
	file.PublicDependency, file.WeakDependency, file.SourceCodeInfo = nil, nil, nil
	sortFields(file.MessageType)
	b, err := proto.MarshalOptions{Deterministic: true}.Marshal(file)
	if err != nil {
		return ""
	}
	return string(b)
}

func sortFields(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		slices.SortFunc(m.Field, func(a, b *descriptorpb.FieldDescriptorProto) int { return cmp.Compare(a.GetNumber(), b.GetNumber()) })
		sortFields(m.NestedType)
	}
}
