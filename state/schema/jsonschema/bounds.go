package jsonschema

import (
	"cmp"
	"math/big"
	"slices"
	"strings"

	js "github.com/santhosh-tekuri/jsonschema/v6"
)

// bounds compares the keywords that are about one kind.
func (c *comparison) bounds(r *js.Schema, w written, k kind) *difference {
	switch k {
	case integer, number:
		return numbers(r, w, k)
	case text:
		return texts(r, w)
	case array:
		return c.arrays(r, w)
	case object:
		return c.objects(r, w)
	}
	return nil
}

// promised returns nil if one of the writer's schemas has a keyword that is at least as strict as the reader's.
func promised(r *js.Schema, keyword string, has bool, w written, narrow func(s *js.Schema) bool) *difference {
	if !has || slices.ContainsFunc(w, narrow) {
		return nil
	}
	return differs(r, keyword, "what was written need not keep to this")
}

// counts compares the bounds of a length, which the keywords min… and max… have.
func counts(r *js.Schema, what string, w written, of func(s *js.Schema) (least, most *int)) *difference {
	least, most := of(r)
	return cmp.Or(
		promised(r, "min"+what, least != nil && *least > 0, w, func(s *js.Schema) bool { n, _ := of(s); return n != nil && *n >= *least }),
		promised(r, "max"+what, most != nil, w, func(s *js.Schema) bool { _, n := of(s); return n != nil && *n <= *most }))
}

func texts(r *js.Schema, w written) *difference {
	return cmp.Or(
		counts(r, "Length", w, func(s *js.Schema) (least, most *int) { return s.MinLength, s.MaxLength }),
		promised(r, "pattern", r.Pattern != nil, w, func(s *js.Schema) bool {
			return s.Pattern != nil && s.Pattern.String() == r.Pattern.String()
		}),
		promised(r, "format", r.Format != nil, w, func(s *js.Schema) bool { return s.Format != nil && s.Format.Name == r.Format.Name }))
}

func numbers(r *js.Schema, w written, k kind) *difference {
	if k == integer {
		w = append(slices.Clip(w), &js.Schema{MultipleOf: big.NewRat(1, 1)})
	}
	// side is 1 for a lower bound, and -1 for an upper bound.
	bound := func(keyword string, limit *big.Rat, exclusive bool, side int) *difference {
		return promised(r, keyword, limit != nil, w, func(s *js.Schema) bool {
			closed, open := s.Minimum, s.ExclusiveMinimum
			if side < 0 {
				closed, open = s.Maximum, s.ExclusiveMaximum
			}
			inside := func(n *big.Rat) bool { return n != nil && (n.Cmp(limit) == side || !exclusive && n.Cmp(limit) == 0) }
			if k == integer && open != nil && open.IsInt() && inside(new(big.Rat).Add(open, big.NewRat(int64(side), 1))) {
				return true
			}
			return inside(closed) || open != nil && open.Cmp(limit) != -side
		})
	}
	return cmp.Or(bound("minimum", r.Minimum, false, 1), bound("exclusiveMinimum", r.ExclusiveMinimum, true, 1),
		bound("maximum", r.Maximum, false, -1), bound("exclusiveMaximum", r.ExclusiveMaximum, true, -1),
		promised(r, "multipleOf", r.MultipleOf != nil, w, func(s *js.Schema) bool {
			return s.MultipleOf != nil && new(big.Rat).Quo(s.MultipleOf, r.MultipleOf).IsInt()
		}))
}

// asSchema converts a keyword that may be a boolean or a schema. It returns nil for one that accepts everything.
func asSchema(v any) *js.Schema {
	if v == false {
		return nothing
	}
	s, _ := v.(*js.Schema)
	return s
}

// items returns the schemas of the first elements, and that of the rest, in the words of any draft.
func items(s *js.Schema) (first []*js.Schema, rest *js.Schema) {
	switch v := s.Items.(type) {
	case *js.Schema:
		return nil, v
	case []*js.Schema:
		return v, asSchema(s.AdditionalItems)
	}
	return s.PrefixItems, s.Items2020
}

func itemAt(s *js.Schema, i int) *js.Schema {
	first, rest := items(s)
	if i < len(first) {
		return first[i]
	}
	return rest
}

func (c *comparison) arrays(r *js.Schema, w written) *difference {
	listed := 0
	for _, s := range append(written{r}, w...) {
		first, _ := items(s)
		listed = max(listed, len(first))
	}
	for i := range listed + 1 {
		var item written
		for _, s := range w {
			if s.MaxItems != nil && *s.MaxItems <= i {
				item = append(item, nothing)
			} else if at := itemAt(s, i); at != nil {
				item = append(item, at)
			}
		}
		if len(item.kinds()) == 0 {
			break
		}
		if d := c.reads(itemAt(r, i), item); d != nil {
			return d.orAt(r, "additionalItems")
		}
	}
	return cmp.Or(counts(r, "Items", w, func(s *js.Schema) (least, most *int) { return s.MinItems, s.MaxItems }),
		promised(r, "uniqueItems", r.UniqueItems, w, func(s *js.Schema) bool { return s.UniqueItems }))
}

// nothing is the schema that accepts no value. It is not part of any text, so an incompatibility with it has no path yet.
var nothing = func() *js.Schema {
	c := js.NewCompiler()
	_ = c.AddResource(nowhere, false) // the first
	return c.MustCompile(nowhere)
}()

const nowhere = "nowhere:///"

func (d *difference) orAt(reader *js.Schema, keyword string) *difference {
	if d == nil || !strings.HasPrefix(d.at, nowhere) {
		return d
	}
	return differs(reader, keyword, "%s", d.why)
}
