package jsonschema

import (
	"encoding/json"
	"maps"
	"math/big"
	"slices"
	"strconv"

	js "github.com/santhosh-tekuri/jsonschema/v6"
)

// index holds a schema's listed values in sets. The library searches a list for each value, so comparing two enums would take
// quadratic time.
type index struct {
	enum         map[string]bool // nil: it has none
	anyOf, oneOf branches
	rest         *js.Schema // the other keywords
}

// branches holds the branches of a choice, by the values that they list.
type branches struct {
	listing map[string][]*js.Schema
	others  []*js.Schema
}

// allows validates a value, unless that would exhaust the comparison's budget.
func (c *comparison) allows(s *js.Schema, v any) bool { return c.allowsKeyed(s, v, keyOf(v)) }

func (c *comparison) allowsKeyed(s *js.Schema, v any, key string) bool {
	if s.UnevaluatedProperties != nil || s.UnevaluatedItems != nil { // these depend on all other keywords
		return c.validates(s, v)
	}
	c.depth++
	defer func() { c.depth-- }()
	if !c.spend() {
		return false
	}
	x := c.indexOf(s)
	refuses := func(part *js.Schema) bool { return !c.allowsKeyed(part, v, key) }
	switch {
	case x.enum != nil && !x.enum[key], slices.ContainsFunc(alsoHolds(s), refuses):
		return false
	case len(s.AnyOf) > 0 && c.allowing(x.anyOf, v, key, 1) == 0, len(s.OneOf) > 0 && c.allowing(x.oneOf, v, key, 2) != 1:
		return false
	case s.Not != nil && !refuses(s.Not):
		return false
	}
	return c.validates(x.rest, v)
}

// allowing counts the branches that allow a value, up to most.
func (c *comparison) allowing(b branches, v any, key string, most int) (n int) {
	for _, list := range [][]*js.Schema{b.listing[key], b.others} {
		for i := 0; i < len(list) && n < most && c.steps <= maxSteps; i++ {
			if c.allowsKeyed(list[i], v, key) {
				n++
			}
		}
	}
	return n
}

func (c *comparison) indexOf(s *js.Schema) *index {
	if x := c.indexes[s]; x != nil {
		return x
	}
	rest := *s
	rest.Enum, rest.Ref, rest.AllOf, rest.AnyOf, rest.OneOf, rest.Not = nil, nil, nil, nil, nil, nil
	x := &index{anyOf: byValues(s.AnyOf), oneOf: byValues(s.OneOf), rest: &rest}
	if s.Enum != nil {
		x.enum = keysOf(s.Enum.Values)
	}
	c.indexes[s] = x
	return x
}

func byValues(all []*js.Schema) branches {
	b := branches{listing: map[string][]*js.Schema{}}
	for _, s := range all {
		values, ok := listed(s)
		if !ok {
			b.others = append(b.others, s)
		}
		for key := range keysOf(values) {
			b.listing[key] = append(b.listing[key], s)
		}
	}
	return b
}

// listed returns the const or the enum of a schema. The values are read-only.
func listed(s *js.Schema) (values []any, ok bool) {
	switch {
	case s.Const != nil:
		return []any{*s.Const}, true
	case s.Enum != nil:
		return s.Enum.Values, true
	}
	return nil, false
}

func keysOf(values []any) map[string]bool {
	keys := make(map[string]bool, len(values))
	for _, v := range values {
		keys[keyOf(v)] = true
	}
	return keys
}

// keyOf is the same for equal values, such as 1 and 1.0.
func keyOf(v any) string { return string(appendKey(nil, v)) }

func appendKey(dst []byte, v any) []byte {
	switch v := v.(type) {
	case nil:
		dst = append(dst, "null"...)
	case bool:
		dst = strconv.AppendBool(dst, v)
	case string:
		dst = strconv.AppendQuote(dst, v)
	case json.Number:
		if n, ok := new(big.Rat).SetString(string(v)); ok {
			dst = append(dst, n.RatString()...)
		}
	case []any:
		dst = append(dst, '[')
		for _, element := range v {
			dst = appendKey(dst, element)
		}
	case map[string]any:
		dst = append(dst, '{')
		for _, name := range slices.Sorted(maps.Keys(v)) {
			dst = appendKey(strconv.AppendQuote(dst, name), v[name])
		}
	}
	return append(dst, ';')
}
