package protobuf

import (
	"fmt"
	"iter"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/millstream-io/millstream/state/schema"
)

type (
	message = protoreflect.MessageDescriptor
	field   = protoreflect.FieldDescriptor
)

// each iterates over one of the lists of a descriptor.
func each[T any](list interface {
	Len() int
	Get(int) T
}) iter.Seq[T] {
	return func(yield func(T) bool) {
		for i := 0; i < list.Len() && yield(list.Get(i)); i++ {
		}
	}
}

// indexed builds a map from such a list, whose own ByName and ByNumber take linear time.
func indexed[K comparable, T any](list iter.Seq[T], key func(T) K) map[K]T {
	index := map[K]T{}
	for d := range list {
		index[key(d)] = d
	}
	return index
}

// Misreads implements schema.Parsed.
func (s *Schema) Misreads(writer schema.Parsed) []string {
	w := writer.(*Schema).File
	if s.File.Package() != w.Package() {
		return []string{fmt.Sprintf("the package is %q, and was written as %q", s.File.Package(), w.Package())}
	}
	c := comparison{seen: map[[2]message]bool{}}
	c.declared(s.File.Messages(), w.Messages())
	for i := 0; i < len(c.pairs); i++ { // fields add more
		c.fields(c.pairs[i][0], c.pairs[i][1])
	}
	return c.found
}

type comparison struct {
	pairs [][2]message // reader and writer
	seen  map[[2]message]bool
	found []string
}

func (c *comparison) tell(of protoreflect.Descriptor, format string, args ...any) {
	c.found = append(c.found, string(of.FullName())+": "+fmt.Sprintf(format, args...))
}

func (c *comparison) later(r, w message) {
	if pair := [2]message{r, w}; !c.seen[pair] {
		c.seen[pair], c.pairs = true, append(c.pairs, pair)
	}
}

func (c *comparison) declared(readers, writers protoreflect.MessageDescriptors) {
	named := indexed(each(readers), message.Name)
	for w := range each(writers) {
		switch r := named[w.Name()]; {
		case w.IsMapEntry(): // is named after its field
		case r == nil:
			c.tell(w, "the reader has no such message")
		default:
			c.later(r, w)
			c.declared(r.Messages(), w.Messages())
		}
	}
}

func (c *comparison) fields(reader, writer message) {
	read, written := indexed(each(reader.Fields()), field.Number), indexed(each(writer.Fields()), field.Number)
	oneofs := indexed(each(reader.Oneofs()), protoreflect.OneofDescriptor.Name)
	for w := range each(writer.Fields()) {
		r := read[w.Number()]
		switch {
		case r == nil && w.Cardinality() == protoreflect.Required:
			c.tell(w, "the reader has no field %d, which is required", w.Number())
		case r == nil && oneofOf(w) != nil && oneofs[oneofOf(w).Name()] != nil:
			c.tell(w, "the reader's oneof %s has no field %d", oneofOf(w).Name(), w.Number())
		case r != nil:
			c.field(r, w)
		}
	}
	for r := range each(reader.Fields()) {
		w := written[r.Number()]
		if r.Cardinality() == protoreflect.Required && (w == nil || w.Cardinality() != r.Cardinality()) {
			c.tell(r, "field %d is required, and need not have been written", r.Number())
		}
	}
	for oneof := range each(reader.Oneofs()) {
		c.oneof(oneof, written)
	}
}

func oneofOf(f field) protoreflect.OneofDescriptor {
	if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
		return o
	}
	return nil
}

// oneof finds fields of it that may have been written together.
func (c *comparison) oneof(reader protoreflect.OneofDescriptor, written map[protoreflect.FieldNumber]field) {
	var first field
	for r := range each(reader.Fields()) {
		switch w := written[r.Number()]; {
		case w == nil:
		case first == nil:
			first = w
		case oneofOf(w) == nil || oneofOf(w) != oneofOf(first):
			c.tell(reader, "%s and %s may both have been written, and the oneof keeps one", first.Name(), w.Name())
			return
		}
	}
}

// alike maps each kind to the first of the kinds that can read each other.
var alike = map[protoreflect.Kind]protoreflect.Kind{
	protoreflect.Int64Kind: protoreflect.Int32Kind, protoreflect.Uint32Kind: protoreflect.Int32Kind,
	protoreflect.Uint64Kind: protoreflect.Int32Kind, protoreflect.BoolKind: protoreflect.Int32Kind,
	protoreflect.EnumKind: protoreflect.Int32Kind, protoreflect.Sint64Kind: protoreflect.Sint32Kind,
	protoreflect.Sfixed32Kind: protoreflect.Fixed32Kind, protoreflect.Sfixed64Kind: protoreflect.Fixed64Kind,
	protoreflect.BytesKind: protoreflect.StringKind,
}

func wireKind(f field) protoreflect.Kind {
	if k, ok := alike[f.Kind()]; ok {
		return k
	}
	return f.Kind()
}

func (c *comparison) field(r, w field) {
	switch {
	case wireKind(r) != wireKind(w) || r.Message() != nil && !r.IsMap() && !w.IsMap() && r.Message().FullName() != w.Message().FullName():
		c.tell(r, "field %d was written as %s, which cannot be read as %s", r.Number(), typeName(w), typeName(r))
	case w.IsPacked() && !r.IsList():
		c.tell(r, "field %d was written as a packed list, which cannot be read as one value", r.Number())
	case r.Message() != nil:
		c.later(r.Message(), w.Message()) // it may come from another version of a reference
	}
	if o := oneofOf(w); o != nil && o.Fields().Len() > 1 && oneofOf(r) == nil {
		c.tell(r, "field %d was taken out of the oneof %s", r.Number(), o.Name())
	}
}

func typeName(f field) string {
	switch {
	case f.IsMap():
		return "map<" + typeName(f.MapKey()) + ", " + typeName(f.MapValue()) + ">"
	case f.Message() != nil:
		return "." + string(f.Message().FullName())
	case f.Enum() != nil:
		return "." + string(f.Enum().FullName())
	}
	return f.Kind().String()
}
