package serde

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"errors"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"
)

// marshalJSON is json.Marshal, except that a byte that is not UTF-8 becomes the escape \ufffd, as it did before Go 1.27, and not that
// character itself. The bytes of a key choose its partition and find its state, so they must not depend on the compiler.
// The keys of a map are the exception: the encoder rewrites them when it sorts them.
func marshalJSON(v any) ([]byte, error) {
	b, err := json.Marshal(v)
	if err != nil || !bytes.Contains(b, []byte(string(utf8.RuneError))) {
		return b, err
	}
	return jsonv2.Marshal(v, json.DefaultOptionsV1(), escapingInvalidText)
}

var escapingInvalidText = jsonv2.WithMarshalers(jsonv2.MarshalToFunc(func(out *jsontext.Encoder, pointer any) error {
	v := reflect.ValueOf(pointer)
	encodesItself := v.Type().Implements(writesJSON) || v.Type().Implements(writesText)
	if v = v.Elem(); encodesItself || v.Kind() != reflect.String || utf8.ValidString(v.String()) {
		return errors.ErrUnsupported // the default applies
	}
	return out.WriteValue(quoteInvalidText(v.String()))
}))

func quoteInvalidText(s string) []byte {
	quoted := []byte{'"'}
	for s != "" {
		r, size := utf8.DecodeRuneInString(s)
		if r == utf8.RuneError && size == 1 {
			quoted = append(quoted, `\ufffd`...)
		} else {
			one, _ := json.Marshal(s[:size]) // a string cannot fail
			quoted = append(quoted, one[1:len(one)-1]...)
		}
		s = s[size:]
	}
	return append(quoted, '"')
}

// declaredPath keeps those steps of an error's path that are fields within t. The others are indexes, or keys of maps, which are data.
func declaredPath(t reflect.Type, path string) string {
	names := map[string]bool{}
	addFieldNames(t, names, map[reflect.Type]bool{})
	isData := func(step string) bool { return !names[strings.ToLower(step)] }
	return strings.Join(slices.DeleteFunc(strings.Split(path, "."), isData), ".")
}

func addFieldNames(t reflect.Type, names map[string]bool, seen map[reflect.Type]bool) {
	if seen[t] {
		return
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		addFieldNames(t.Elem(), names, seen)
	case reflect.Struct:
		for f := range t.Fields() {
			tagged, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			names[strings.ToLower(f.Name)], names[strings.ToLower(tagged)] = true, true
			addFieldNames(f.Type, names, seen)
		}
	}
}
