package schemaconvert

import (
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// maxSlots bounds the fields of all compiled messages of a file, whose types may be recursive.
const maxSlots = 4096

// compiledMessage is a message that the library unmarshals one record after another into. A dynamicpb.Message allocates two maps for
// each, and asks the descriptors again at each access, which takes longer than parsing. It has only the methods that unmarshaling with
// Merge and protobufReader use: the others see an empty message.
type compiledMessage struct {
	protoreflect.Message
	slots []slot // by the index of the field
	spare *int   // the slots that its file may still get
}

type slot struct {
	value       protoreflect.Value // invalid: not set
	hasPresence bool
	oneof       protoreflect.FieldDescriptors // nil unless it has other fields
	inner       *compiledMessage              // of a singular message, once a record has had it
}

// compileMessage returns nil for a type that needs a dynamicpb.Message.
func compileMessage(d protoreflect.MessageDescriptor, spare *int) *compiledMessage {
	fields := d.Fields()
	if fields.Len() >= *spare || d.ExtensionRanges().Len() > 0 || isJSON(d) {
		return nil
	}
	*spare -= fields.Len() + 1
	m := &compiledMessage{dynamicpb.NewMessageType(d).Zero(), make([]slot, fields.Len()), spare}
	for i := range m.slots {
		m.slots[i].hasPresence = fields.Get(i).HasPresence()
		if oneof := fields.Get(i).ContainingOneof(); oneof != nil && oneof.Fields().Len() > 1 {
			m.slots[i].oneof = oneof.Fields()
		}
	}
	return m
}

func (m *compiledMessage) ProtoReflect() protoreflect.Message { return m }

func (m *compiledMessage) Has(f protoreflect.FieldDescriptor) bool {
	switch s := &m.slots[f.Index()]; {
	case s.hasPresence || !s.value.IsValid():
		return s.value.IsValid()
	case f.IsList():
		return s.value.List().Len() > 0
	case f.IsMap():
		return s.value.Map().Len() > 0
	default: // rarely asked; the library knows which values count as zero
		plain := m.New()
		plain.Set(f, s.value)
		return plain.Has(f)
	}
}

func (m *compiledMessage) Get(f protoreflect.FieldDescriptor) protoreflect.Value {
	if v := m.slots[f.Index()].value; v.IsValid() {
		return v
	}
	return m.Message.Get(f)
}

func (m *compiledMessage) Set(f protoreflect.FieldDescriptor, v protoreflect.Value) {
	s := &m.slots[f.Index()]
	for i := 0; s.oneof != nil && i < s.oneof.Len(); i++ {
		m.slots[s.oneof.Get(i).Index()].reset()
	}
	s.value = v
}

func (m *compiledMessage) Mutable(f protoreflect.FieldDescriptor) protoreflect.Value {
	s := &m.slots[f.Index()]
	if s.inner == nil && s.hasPresence { // lists and maps have none
		s.inner = compileMessage(f.Message(), m.spare)
	}
	switch {
	case s.value.IsValid():
	case s.inner != nil:
		m.Set(f, protoreflect.ValueOfMessage(s.inner))
	default:
		m.Set(f, m.NewField(f))
	}
	return s.value
}

func (m *compiledMessage) reset() {
	for i := range m.slots {
		m.slots[i].reset()
	}
}

func (s *slot) reset() {
	if s.inner != nil && s.value.IsValid() {
		s.inner.reset()
	}
	s.value = protoreflect.Value{}
}
