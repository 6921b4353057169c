package promise

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/millstream-io/millstream/proto/fault"
)

// Now is the time on the clock of codecs under test.
func Now() time.Time { return time.Date(2026, time.December, 1, 0, 0, 0, 0, time.UTC) }

var (
	timeType  = reflect.TypeFor[time.Time]()
	errorType = reflect.TypeFor[error]()
)

// example returns a value in which every field is set, each to a distinct value, so that a lost or swapped field shows. Values
// are counted in the order of the fields and do not depend on their names.
func example(t reflect.Type) any {
	v := reflect.New(t).Elem()
	new(filler).fill(v)
	return v.Interface()
}

type filler struct {
	count int64
	open  []reflect.Type // the structs being filled, to end recursive types
}

func (f *filler) next() int64 { f.count++; return f.count }

func (f *filler) fill(v reflect.Value) {
	switch t := v.Type(); {
	case t == timeType:
		v.Set(reflect.ValueOf(Now().Add(time.Duration(f.next()) * time.Second)))
	case t == errorType:
		v.Set(reflect.ValueOf(fault.New(fault.NotLeader, "error %d", f.next()).WithHint("hint")))
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case t.Kind() == reflect.String:
		v.SetString(fmt.Sprint("s", f.next()))
	case v.CanInt():
		v.SetInt(1 + f.next()%127) // it fits the smallest type
	case v.CanUint():
		v.SetUint(uint64(1 + f.next()%127))
	case v.CanFloat():
		v.SetFloat(float64(f.next()) + 0.5)
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		v.SetBytes(fmt.Appendf(nil, `"b%d"`, f.next())) // also a json.RawMessage
	default:
		f.fillComposite(v)
	}
}

func (f *filler) fillComposite(v reflect.Value) {
	t := v.Type()
	switch t.Kind() {
	case reflect.Struct:
		if slices.Contains(f.open, t) {
			return
		}
		f.open = append(f.open, t)
		for _, i := range fieldsOf(t) {
			f.fill(field(v, i))
		}
		f.open = f.open[:len(f.open)-1]
	case reflect.Array:
		for i := range v.Len() {
			f.fill(v.Index(i))
		}
	case reflect.Slice:
		v.Set(reflect.MakeSlice(t, 1, 1))
		f.fill(v.Index(0))
	case reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		f.fill(v.Elem())
	case reflect.Map:
		key, value := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
		f.fill(key)
		f.fill(value)
		v.Set(reflect.MakeMap(t))
		v.SetMapIndex(key, value)
	}
}

// field returns a field of an addressable struct, exported or not: binary codecs carry both kinds.
func field(v reflect.Value, i int) reflect.Value {
	f := v.Field(i)
	return reflect.NewAt(f.Type(), unsafe.Pointer(f.UnsafeAddr())).Elem()
}

// fieldsOf numbers the fields of a struct, without the internal state of a protobuf message.
func fieldsOf(t reflect.Type) (numbers []int) {
	_, protobuf := reflect.PointerTo(t).MethodByName("ProtoReflect")
	for i := range t.NumField() {
		if !protobuf || t.Field(i).IsExported() {
			numbers = append(numbers, i)
		}
	}
	return numbers
}

// describe lists the fields of a message that are not zero, as `.Path = value`.
func describe(message any) (lines []string) {
	var walk func(path string, v reflect.Value)
	walk = func(path string, v reflect.Value) {
		if v.IsZero() {
			return
		}
		own := reflect.New(v.Type()).Elem()
		own.Set(v)
		if text, ok := leaf(own); ok {
			lines = append(lines, path+" = "+text)
			return
		}
		switch v.Kind() {
		case reflect.Struct:
			for _, i := range fieldsOf(v.Type()) {
				walk(strings.TrimSuffix(path, ".")+"."+v.Type().Field(i).Name, field(own, i))
			}
		case reflect.Slice, reflect.Array:
			for i := range v.Len() {
				walk(fmt.Sprintf("%s[%d]", path, i), v.Index(i))
			}
		case reflect.Map:
			for key, value := range v.Seq2() {
				walk(fmt.Sprintf("%s[%v]", path, key), value)
			}
		case reflect.Pointer, reflect.Interface:
			walk(path, v.Elem())
		}
	}
	walk(".", reflect.ValueOf(message))
	slices.Sort(lines)
	return lines
}

// leaf prints a value that has no parts. It calls no String method: those are not part of the format.
func leaf(v reflect.Value) (text string, ok bool) {
	switch t := v.Type(); {
	case t == timeType:
		return v.Interface().(time.Time).UTC().Format(time.RFC3339Nano), true
	case t == errorType:
		err := v.Interface().(error)
		return fmt.Sprintf("%s %q", fault.CodeOf(err).Reason(), err.Error()), true
	case t.Kind() == reflect.Bool:
		return "true", true
	case t.Kind() == reflect.String:
		return fmt.Sprintf("%q", v.String()), true
	case v.CanInt():
		return fmt.Sprint(v.Int()), true
	case v.CanUint():
		return fmt.Sprint(v.Uint()), true
	case v.CanFloat():
		return fmt.Sprint(v.Float()), true
	case (t.Kind() == reflect.Slice || t.Kind() == reflect.Array) && t.Elem().Kind() == reflect.Uint8:
		return fmt.Sprintf("%+q", v.Bytes()), true
	}
	return "", false
}
