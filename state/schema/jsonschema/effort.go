package jsonschema

import (
	"maps"
	"slices"

	js "github.com/santhosh-tekuri/jsonschema/v6"
)

// The library cannot be interrupted while it validates, so the cost is charged in advance. A step is 100 of these units;
// comparing two texts costs one.
const (
	unitsOfStep = 100
	endless     = (maxSteps + 1) * unitsOfStep
)

// validates calls the library, unless that would exhaust the comparison's budget.
func (c *comparison) validates(s *js.Schema, v any) bool {
	parts, depth := measure(v)
	if c.steps <= maxSteps {
		c.steps += parts * (c.effort(s, depth) / unitsOfStep)
	}
	return c.steps <= maxSteps && s.Validate(v) == nil
}

func measure(v any) (parts, depth int) {
	inner, _ := v.([]any)
	if object, ok := v.(map[string]any); ok {
		inner = slices.Collect(maps.Values(object))
	}
	for _, v := range inner {
		p, d := measure(v)
		parts, depth = parts+p, max(depth, d+1)
	}
	return parts + 1, depth
}

type validation struct {
	of    *js.Schema
	depth int
}

// effort bounds the validation of one part of a value of some depth.
func (c *comparison) effort(s *js.Schema, depth int) int {
	if s == nil {
		return 0
	}
	if n, ok := c.efforts[validation{s, depth}]; ok {
		return n
	}
	c.efforts[validation{s, depth}] = endless // for a recursion that returns here without descending into the value
	n := unitsOfStep
	for i := 0; s.Enum != nil && i < len(s.Enum.Values); i++ {
		if _, isText := s.Enum.Values[i].(string); isText {
			n++
		} else {
			n += unitsOfStep
		}
	}
	beside := []any{s.Ref, s.RecursiveRef, s.Not, s.If, s.Then, s.Else, s.AllOf, s.AnyOf, s.OneOf}
	beside = append(beside, slices.Collect(maps.Values(s.DependentSchemas)))
	if s.DynamicRef != nil {
		beside = append(beside, s.DynamicRef.Ref)
	}
	for _, sub := range subschemas(slices.AppendSeq(beside, maps.Values(s.Dependencies))) {
		n += c.effort(sub, depth)
	}
	if depth > 0 {
		for _, sub := range subschemas([]any{
			s.PropertyNames, s.AdditionalProperties, s.UnevaluatedProperties, s.Contains, s.Items, s.AdditionalItems, s.PrefixItems, s.Items2020,
			s.UnevaluatedItems, slices.Collect(maps.Values(s.Properties)), slices.Collect(maps.Values(s.PatternProperties)),
		}) {
			n += c.effort(sub, depth-1)
		}
	}
	c.steps++
	c.efforts[validation{s, depth}] = min(n, endless)
	return min(n, endless)
}

// subschemas picks them out of the values of keywords.
func subschemas(keywords []any) (all []*js.Schema) {
	for _, k := range keywords {
		switch k := k.(type) {
		case *js.Schema:
			all = append(all, k)
		case []*js.Schema:
			all = append(all, k...)
		}
	}
	return all
}

// maxParts bounds the objects and booleans of a schema with its references. The compiler's time grows with their square.
const maxParts = 10_000

func countParts(tree any) (n int) {
	switch tree := tree.(type) {
	case bool:
		n = 1
	case []any:
		for _, v := range tree {
			n += countParts(v)
		}
	case map[string]any:
		n = 1
		for _, v := range tree {
			n += countParts(v)
		}
	}
	return n
}
