package actor

import (
	"encoding"
	"encoding/json"
	"reflect"

	"github.com/millstream-io/millstream/state/serde"
)

// losslessDefault is the default serde of T, or nil if that would drop a field.
func losslessDefault[T any]() serde.Serde[T] {
	if hiddenField[T]() != "" {
		return nil
	}
	return orDefault[T](nil)
}

// hiddenField names an unexported field within T that JSON drops although no tag says so, or returns "".
func hiddenField[T any]() string { return findHidden(reflect.TypeFor[T](), map[reflect.Type]bool{}) }

func findHidden(t reflect.Type, seen map[reflect.Type]bool) string {
	own := reflect.PointerTo(t)
	if seen[t] || own.Implements(reflect.TypeFor[json.Marshaler]()) || own.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return ""
	}
	switch seen[t] = true; t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return findHidden(t.Elem(), seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if f.Name == "_" || f.Tag.Get("json") == "-" {
				continue
			}
			if promoted := f.Anonymous && f.Type.Kind() == reflect.Struct; !f.IsExported() && !promoted {
				return f.Name
			}
			if inner := findHidden(f.Type, seen); inner != "" {
				return f.Name + "." + inner
			}
		}
	}
	return ""
}
