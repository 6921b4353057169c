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
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/fault"
)

// marshalJSON is json.Marshal, except that a byte that is not UTF-8 becomes the escape \ufffd, as it did before Go 1.27, and not that
// character itself. The bytes of a key choose its partition and find its state, so they must not depend on the compiler.
func marshalJSON(v any) ([]byte, error) {
	const replacement, escape = string(utf8.RuneError), `\ufffd`
	b, err := json.Marshal(v)
	if err != nil || !bytes.Contains(b, []byte(replacement)) {
		return b, err
	}
	if _, err := jsonv2.Marshal(v, json.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false)); err == nil {
		return b, nil
	}
	parts, wasInvalid := bytes.Split(b, []byte(replacement)), replacementsIn(v)
	isKnown := len(wasInvalid) == len(parts)-1 // not if one is in the key of a map, or in a type's own text; then all are escaped
	escaped := slices.Clone(parts[0])
	for i, part := range parts[1:] {
		if isKnown && !wasInvalid[i] {
			escaped = append(escaped, replacement...)
		} else {
			escaped = append(escaped, escape...)
		}
		escaped = append(escaped, part...)
	}
	return escaped, nil
}

// replacementsIn tells for each U+FFFD that the string values within v have in JSON, in order, whether it stands for an invalid byte.
func replacementsIn(v any) (wasInvalid []bool) {
	observe := func(out *jsontext.Encoder, pointer any) error {
		kind, length := out.StackIndex(out.StackDepth())
		isName := kind == '{' && length%2 == 0 // those are visited before they are sorted
		if s := reflect.ValueOf(pointer).Elem(); s.Kind() == reflect.String && !isName {
			for at, r := range s.String() {
				if r == utf8.RuneError {
					wasInvalid = append(wasInvalid, !strings.HasPrefix(s.String()[at:], string(r)))
				}
			}
		}
		return errors.ErrUnsupported // the default applies
	}
	_, _ = jsonv2.Marshal(v, json.DefaultOptionsV1(), jsonv2.WithMarshalers(jsonv2.MarshalToFunc(observe))) // it has been encoded before
	return wasInvalid
}

// checkTags refuses a name in a tag that Go ignored before 1.27. What was stored under the field's own name would be read as zero.
func checkTags(t reflect.Type) error {
	isUnusual := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("!#$%&()*+-./:;<=>?@[]^_{|}~ ", r)
	}
	// MarshalJSON is no reason to skip a type: it often encodes the same fields by their tags.
	isText := func(t reflect.Type) bool {
		return t.Implements(writesText) && !reflect.PointerTo(t).Implements(writesJSON)
	}
	for _, f := range fieldsWithin(t, isText, map[reflect.Type]bool{}) {
		if name := taggedName(f); f.IsExported() && strings.ContainsFunc(name, isUnusual) {
			return fault.New(fault.InvalidRequest, "%w: the field %s within %s has the JSON name %q, which depends on the version of Go",
				ErrUnusable, f.Name, t, name).
				WithHint("name it %q, as builds before Go 1.27 stored it; or use a serde of your own", f.Name)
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
