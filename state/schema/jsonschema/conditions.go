package jsonschema

import (
	"math/big"
	"reflect"
	"slices"

	js "github.com/santhosh-tekuri/jsonschema/v6"
)

// conditionals lists the keywords that are not analyzed: the writer must have identical ones. Each entry selects a group of
// related keywords, and returns nil if a schema has none of them.
var conditionals = []struct {
	keyword string
	pick    func(s *js.Schema) any
}{
	{"not", func(s *js.Schema) any { return when(s.Not != nil, s.Not) }},
	{"if", func(s *js.Schema) any { return when(s.If != nil, s.If, s.Then, s.Else) }},
	{"contains", func(s *js.Schema) any { return when(s.Contains != nil, s.Contains, s.MinContains, s.MaxContains) }},
	{"propertyNames", func(s *js.Schema) any { return when(s.PropertyNames != nil, s.PropertyNames) }},
	{"dependencies", func(s *js.Schema) any { return when(len(s.Dependencies) > 0, s.Dependencies) }},
	{"dependentRequired", func(s *js.Schema) any { return when(len(s.DependentRequired) > 0, s.DependentRequired) }},
	{"dependentSchemas", func(s *js.Schema) any { return when(len(s.DependentSchemas) > 0, s.DependentSchemas) }},
	// These depend on all other keywords.
	{"unevaluatedProperties", func(s *js.Schema) any { return when(s.UnevaluatedProperties != nil, s) }},
	{"unevaluatedItems", func(s *js.Schema) any { return when(s.UnevaluatedItems != nil, s) }},
	{"$dynamicRef", func(s *js.Schema) any {
		return when(s.DynamicRef != nil || s.RecursiveRef != nil, s.DynamicRef, s.RecursiveRef)
	}},
}

func when(has bool, parts ...any) any {
	if !has {
		return nil
	}
	return parts
}

func (c *comparison) conditions(r *js.Schema, w written) *difference {
	for _, k := range conditionals {
		if own := k.pick(r); own != nil && !slices.ContainsFunc(w, func(s *js.Schema) bool { return c.identical(own, k.pick(s)) }) {
			return differs(r, k.keyword, "the writer has not the very same, and only that can be compared")
		}
	}
	return nil
}

// annotations are the fields of a schema that change no validation.
var annotations = map[string]bool{"Location": true, "ID": true, "Anchor": true, "Title": true, "Description": true, "Default": true,
	"Comment": true, "ReadOnly": true, "WriteOnly": true, "Examples": true, "Deprecated": true}

// isSame is identical for two schemas, with a cache, since each choice of a writer repeats the comparison.
func (c *comparison) isSame(a, b *js.Schema) bool {
	same, ok := c.same[[2]*js.Schema{a, b}]
	if !ok {
		same = c.identical(a, b)
		c.same[[2]*js.Schema{a, b}] = same
	}
	return same
}

// identical compares schemas, or parts of them, keyword by keyword and through their references.
func (c *comparison) identical(a, b any) bool {
	seen := map[[2]*js.Schema]bool{}
	for todo := [][2]any{{a, b}}; len(todo) > 0; todo = todo[1:] {
		x, y := todo[0][0], todo[0][1]
		if reflect.TypeOf(x) != reflect.TypeOf(y) || !c.spend() {
			return false
		}
		if s, ok := x.(*js.Schema); ok {
			pair := [2]*js.Schema{s, y.(*js.Schema)}
			if seen[pair] {
				continue
			}
			seen[pair] = true
		}
		if !sameAtTop(x, y, func(x, y any) { todo = append(todo, [2]any{x, y}) }) {
			return false
		}
	}
	return true
}

// sameAtTop compares two values of one type, and passes their parts to later.
func sameAtTop(x, y any, later func(x, y any)) bool {
	a, b := reflect.ValueOf(x), reflect.ValueOf(y)
	if x == nil || a.IsZero() || b.IsZero() {
		return x == nil || a.IsZero() == b.IsZero()
	}
	switch x := x.(type) {
	case *big.Rat:
		return x.Cmp(y.(*big.Rat)) == 0
	case js.Regexp:
		return x.String() == y.(js.Regexp).String()
	case *js.Format:
		return x.Name == y.(*js.Format).Name
	case map[js.Regexp]*js.Schema:
		for pattern, s := range x {
			later(s, patternIn(&js.Schema{PatternProperties: y.(map[js.Regexp]*js.Schema)}, pattern))
		}
		return a.Len() == b.Len()
	}
	switch a.Kind() {
	case reflect.Pointer:
		later(a.Elem().Interface(), b.Elem().Interface())
	case reflect.Struct:
		for i := range a.NumField() {
			if x, y := a.Field(i), b.Field(i); x.CanInterface() && (!x.IsZero() || !y.IsZero()) && !annotations[a.Type().Field(i).Name] {
				later(x.Interface(), y.Interface())
			}
		}
	case reflect.Slice, reflect.Map:
		return sameLists(a, b, later)
	default:
		return a.Equal(b)
	}
	return true
}

func sameLists(a, b reflect.Value, later func(x, y any)) bool {
	if a.Len() != b.Len() {
		return false
	}
	for at, element := range a.Seq2() {
		var other reflect.Value
		if a.Kind() == reflect.Map {
			other = b.MapIndex(at)
		} else {
			other = b.Index(int(at.Int()))
		}
		if !other.IsValid() {
			return false
		}
		later(element.Interface(), other.Interface())
	}
	return true
}
