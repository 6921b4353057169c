package serde

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	jsonv2 "encoding/json/v2"
	"reflect"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/fault"
)

// marshalJSON is json.Marshal, except that a byte that is not UTF-8 becomes the escape \ufffd, as it did before Go 1.27, and not that
// character itself. The bytes of a key choose its partition and find its state, so they must not depend on the compiler.
// In a value that has both such a byte and that character, both are escaped: they look the same here.
func marshalJSON(v any) ([]byte, error) {
	replacement := []byte(string(utf8.RuneError))
	b, err := json.Marshal(v)
	if err != nil || !bytes.Contains(b, replacement) {
		return b, err
	}
	if _, err := jsonv2.Marshal(v, json.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false)); err == nil {
		return b, nil
	}
	return bytes.ReplaceAll(b, replacement, []byte(`\ufffd`)), nil
}

// checkTags refuses a name in a tag that Go ignored before 1.27. What was stored under the field's own name would be read as zero.
func checkTags(t reflect.Type) error {
	isUnusual := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
	}
	hasOwnForm := func(t reflect.Type) bool { return reflect.PointerTo(t).Implements(writesJSON) }
	for _, f := range fieldsWithin(t, hasOwnForm, map[reflect.Type]bool{}) {
		if name := taggedName(f); f.IsExported() && strings.ContainsFunc(name, isUnusual) {
			return fault.New(fault.InvalidRequest, "%w: the field %s within %s has the JSON name %q, which depends on the version of Go",
				ErrUnusable, f.Name, t, name).
				WithHint("name it %q, as builds before Go 1.27 stored it; or give the type MarshalJSON and UnmarshalJSON", f.Name)
		}
	}
	return nil
}

// declaredPath keeps those steps of an error's path that are fields within t. The others are indexes, or keys of maps, which are data.
func declaredPath(t reflect.Type, path string) string {
	names := map[string]bool{}
	for _, f := range fieldsWithin(t, func(reflect.Type) bool { return false }, map[reflect.Type]bool{}) {
		names[strings.ToLower(f.Name)], names[strings.ToLower(taggedName(f))] = true, true
	}
	isData := func(step string) bool { return !names[strings.ToLower(step)] }
	return strings.Join(slices.DeleteFunc(strings.Split(path, "."), isData), ".")
}

func taggedName(f reflect.StructField) string {
	name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
	return name
}

// fieldsWithin returns the fields that JSON may have in t, at any depth. It does not look into the types that skip names.
func fieldsWithin(t reflect.Type, skip func(reflect.Type) bool, seen map[reflect.Type]bool) (all []reflect.StructField) {
	if seen[t] || skip(t) {
		return nil
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		return fieldsWithin(t.Elem(), skip, seen)
	case reflect.Struct:
		for f := range t.Fields() {
			if (f.IsExported() || f.Anonymous) && f.Tag.Get("json") != "-" {
				all = append(append(all, f), fieldsWithin(f.Type, skip, seen)...)
			}
		}
	}
	return all
}
