package kafka

import (
	"fmt"
	"reflect"
)

// replaceLongStrings puts a notice in place of each string of a response that the protocol cannot carry, such as a setting that was
// stored through another listener. It copies what leads to them, since a response may share lists with its source.
func replaceLongStrings(v reflect.Value) {
	switch {
	case !v.CanSet():
	case v.Kind() == reflect.String && v.Len() > maxString:
		v.SetString(fmt.Sprintf("(%d bytes, too long for the Kafka protocol: use the millstream command)", v.Len()))
	case v.Kind() == reflect.Struct:
		for _, field := range v.Fields() {
			replaceLongStrings(field)
		}
	case v.Kind() == reflect.Pointer && !v.IsNil():
		own := reflect.New(v.Type().Elem())
		own.Elem().Set(v.Elem())
		v.Set(own)
		replaceLongStrings(own.Elem())
	case v.Kind() == reflect.Slice && v.Len() > 0 && v.Type().Elem().Kind() != reflect.Uint8:
		v.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
		for i := range v.Len() {
			replaceLongStrings(v.Index(i))
		}
	}
}
