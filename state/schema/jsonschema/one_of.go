package jsonschema

import (
	"math/big"
	"slices"

	js "github.com/santhosh-tekuri/jsonschema/v6"
)

// oneTakes is for the oneOf of a reader, which rejects a value that two of its branches accept.
func (c *comparison) oneTakes(r *js.Schema, w written, k kind) *difference {
	var possible []*js.Schema
	for _, branch := range r.OneOf {
		if !c.ruledOut(branch, w) && !c.disjoint(branch, w, k, maxPropertyDepth) {
			possible = append(possible, branch)
		}
	}
	if len(possible) == 0 {
		return c.someTakes(r.OneOf, w, k)
	}
	if d := c.someTakes(possible, w, k); d != nil || len(possible) == 1 {
		return d
	}
	return differs(r, "oneOf", "%s may have been written that fits both branch %d and branch %d, and oneOf rejects that; "+
		"use anyOf, or tell the branches apart by their type or by a required property",
		k, slices.Index(r.OneOf, possible[0]), slices.Index(r.OneOf, possible[1]))
}

// ruledOut reports whether a oneOf of the writer has the same branch, and the value was written by another one.
func (c *comparison) ruledOut(branch *js.Schema, w written) bool {
	for _, s := range w {
		if len(s.OneOf) == 0 {
			continue
		}
		twin, ok := c.twins[[2]*js.Schema{s, branch}]
		if !ok {
			if i := slices.IndexFunc(s.OneOf, func(own *js.Schema) bool { return c.identical(branch, own) }); i >= 0 {
				twin = s.OneOf[i]
			}
			c.twins[[2]*js.Schema{s, branch}] = twin
		}
		if twin != nil && !slices.Contains(w, twin) {
			return true
		}
	}
	return false
}

// maxPropertyDepth bounds the search for a property that distinguishes two objects.
const maxPropertyDepth = 3

// disjoint reports whether it can be shown that r accepts no value of a kind that was written.
func (c *comparison) disjoint(r *js.Schema, w written, k kind, levels int) bool {
	c.depth++
	defer func() { c.depth-- }()
	if !k.fits(r) {
		return true
	}
	if !c.spend() {
		return false
	}
	values, ok := written{r}.values(k)
	if !ok {
		values, ok = w.values(k)
	}
	if ok {
		return !slices.ContainsFunc(values, func(v any) bool {
			return c.allows(r, v) && !slices.ContainsFunc(w, func(s *js.Schema) bool { return !c.allows(s, v) })
		})
	}
	overlaps := func(part *js.Schema) bool { return !c.disjoint(part, w, k, levels) }
	return slices.ContainsFunc(alsoHolds(r), func(part *js.Schema) bool { return !overlaps(part) }) ||
		slices.ContainsFunc(choices(r), func(branches []*js.Schema) bool { return !slices.ContainsFunc(branches, overlaps) }) ||
		slices.ContainsFunc(w, func(s *js.Schema) bool { return below(r, s, k) || below(s, r, k) || r.Not != nil && c.isSame(r.Not, s) }) ||
		k == object && levels > 0 && c.disjointObjects(r, w, levels-1)
}

// disjointObjects looks for a property that one side requires, and of which no value suits both.
func (c *comparison) disjointObjects(r *js.Schema, w written, levels int) bool {
	for _, requiring := range append(written{r}, w...) {
		for _, name := range requiring.Required {
			var value written
			for _, s := range w {
				surely, _ := c.schemasOf(s, name)
				value = append(value, surely...)
			}
			readers, _ := c.schemasOf(r, name)
			shared := c.eachChoice(nil, nil, value, func(value written) *difference {
				for _, k := range value.kinds() {
					if !slices.ContainsFunc(readers, func(reader *js.Schema) bool { return c.disjoint(reader, value, k, levels) }) {
						return &difference{}
					}
				}
				return nil
			})
			if shared == nil || !c.spend() {
				return shared == nil
			}
		}
	}
	return false
}

// below reports whether the upper bound of a is under the lower bound of b.
func below(a, b *js.Schema, k kind) bool {
	fewer := func(most, least *int) bool { return most != nil && least != nil && *most < *least }
	under := func(most, least *big.Rat, limit int) bool {
		return most != nil && least != nil && most.Cmp(least) < limit
	}
	switch k {
	case integer, number:
		return under(a.Maximum, b.Minimum, 0) || under(a.Maximum, b.ExclusiveMinimum, 1) ||
			under(a.ExclusiveMaximum, b.Minimum, 1) || under(a.ExclusiveMaximum, b.ExclusiveMinimum, 1)
	case text:
		return fewer(a.MaxLength, b.MinLength)
	case array:
		return fewer(a.MaxItems, b.MinItems)
	case object:
		return fewer(a.MaxProperties, b.MinProperties)
	}
	return false
}
