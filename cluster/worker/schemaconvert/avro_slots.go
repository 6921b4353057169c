package schemaconvert

import (
	"reflect"
	"strconv"
	"sync"
)

// The Avro library fills a struct faster than a map. A struct type for each schema would never be freed, so all schemas share one. It has
// slotsOfType fields, called slots, of each of the slotTypes, and the wire schema names each field of a record after its slot:
//
//	record   {id: long, name: string, note: [null, string], city: string}
//	slots    long 0     string 0      any 0                 string 1
const slotsOfType = 64

const (
	stringSlots = iota
	longSlots
	anySlots
)

var slotTypes = []reflect.Type{
	stringSlots: reflect.TypeFor[string](), longSlots: reflect.TypeFor[int64](), anySlots: reflect.TypeFor[any](),
}

var slotsType = sync.OnceValue(func() reflect.Type {
	fields := make([]reflect.StructField, len(slotTypes)*slotsOfType)
	for i := range fields {
		fields[i] = reflect.StructField{Name: "S" + strconv.Itoa(i), Type: slotTypes[i/slotsOfType]}
	}
	return reflect.StructOf(fields)
})

// avroSlots receives the fields of a schema's outermost record.
type avroSlots struct {
	all    reflect.Value   // of the slotsType
	fields []reflect.Value // the slot of each
	names  []string        // of those slots
}

// newAvroSlots returns nil for a type that is no record, or has too many fields. The type must not be recursive.
func newAvroSlots(n *avroNode) *avroSlots {
	if n.base != "record" {
		return nil
	}
	s, used := &avroSlots{all: reflect.New(slotsType()).Elem()}, make([]int, len(slotTypes))
	for _, field := range n.parts {
		kind := anySlots
		switch field.base {
		case "string":
			kind = stringSlots
		case "int", "long", "enum":
			kind = longSlots
		}
		if used[kind] == slotsOfType {
			return nil
		}
		at := kind*slotsOfType + used[kind]
		s.fields, s.names = append(s.fields, s.all.Field(at)), append(s.names, slotsType().Field(at).Name)
		used[kind]++
	}
	return s
}

// field returns the generic value of a field, as a map would have it.
func (s *avroSlots) field(i int) any {
	switch slot := s.fields[i]; slot.Kind() {
	case reflect.String:
		return slot.String()
	case reflect.Int64:
		return slot.Int()
	default:
		return slot.Interface()
	}
}

// clear drops the references to the last record.
func (s *avroSlots) clear() {
	for _, slot := range s.fields {
		slot.SetZero()
	}
}
