package jsonschema

import (
	"encoding/json"
	"math/big"
	"slices"

	js "github.com/santhosh-tekuri/jsonschema/v6"
)

// kind is a JSON Schema type, except that number excludes the integers.
type kind string

const (
	null    kind = "null"
	boolean kind = "boolean"
	integer kind = "integer"
	number  kind = "number"
	text    kind = "string"
	array   kind = "array"
	object  kind = "object"
)

func (k kind) fits(s *js.Schema) bool {
	if s.Bool != nil || s.Types == nil {
		return s.Bool == nil || *s.Bool
	}
	types := s.Types.ToStrings()
	return slices.Contains(types, string(k)) || k == integer && slices.Contains(types, string(number))
}

func kindOf(v any) kind {
	switch v := v.(type) {
	case bool:
		return boolean
	case json.Number:
		if n, ok := new(big.Rat).SetString(string(v)); ok && n.IsInt() {
			return integer
		}
		return number
	case string:
		return text
	case []any:
		return array
	case map[string]any:
		return object
	}
	return null
}

// kinds returns the kinds that may have been written.
func (w written) kinds() []kind {
	return slices.DeleteFunc([]kind{object, array, text, integer, number, boolean, null}, func(k kind) bool {
		return slices.ContainsFunc(w, func(s *js.Schema) bool { return !k.fits(s) })
	})
}

// values lists those of a kind that may have been written, and maybe more, where they can be listed.
func (w written) values(k kind) (values []any, ok bool) {
	for _, s := range w {
		switch {
		case s.Const != nil:
			values, ok = []any{*s.Const}, true
		case s.Enum != nil && !ok:
			values, ok = slices.Clone(s.Enum.Values), true
		}
	}
	if !ok && (k == null || k == boolean) {
		values, ok = []any{nil, false, true}, true
	}
	return slices.DeleteFunc(values, func(v any) bool { return kindOf(v) != k }), ok
}
