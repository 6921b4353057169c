package jsonschema

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	js "github.com/santhosh-tekuri/jsonschema/v6"
)

func (c *comparison) objects(r *js.Schema, w written) *difference {
	names, required := map[string]bool{}, map[string]bool{}
	for _, s := range w {
		for _, name := range s.Required {
			required[name] = true
		}
	}
	for _, name := range r.Required {
		if !required[name] {
			return differs(r, "required", "the property %q need not have been written", name)
		}
	}
	for _, s := range append(written{r}, w...) {
		for name := range s.Properties {
			names[name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if d := c.property(r, w, name); d != nil {
			return d.orAt(r, "additionalProperties")
		}
	}
	for _, p := range patternsOf(r) {
		if d := c.others(r, p.pattern, p.schema, w); d != nil {
			return d
		}
	}
	if d := c.others(r, nil, additional(r), w); d != nil {
		return d.orAt(r, "additionalProperties")
	}
	return counts(r, "Properties", w, func(s *js.Schema) (least, most *int) { return s.MinProperties, s.MaxProperties })
}

func additional(s *js.Schema) *js.Schema { return asSchema(s.AdditionalProperties) }

type patterned struct {
	pattern js.Regexp
	schema  *js.Schema
}

func patternsOf(s *js.Schema) (all []patterned) {
	for pattern, of := range s.PatternProperties {
		all = append(all, patterned{pattern, of})
	}
	slices.SortFunc(all, func(a, b patterned) int { return cmp.Compare(a.pattern.String(), b.pattern.String()) })
	return all
}

func patternIn(s *js.Schema, like js.Regexp) *js.Schema {
	for pattern, of := range s.PatternProperties {
		if like != nil && pattern.String() == like.String() {
			return of
		}
	}
	return nil
}

// schemasOf returns the schemas that certainly apply to a property, and those that may, since an unsupported pattern cannot be
// evaluated.
func (c *comparison) schemasOf(s *js.Schema, name string) (surely, maybe written) {
	if declared := s.Properties[name]; declared != nil {
		surely = written{declared}
	}
	for _, p := range patternsOf(s) {
		if _, foreign := p.pattern.(foreignPattern); foreign {
			maybe = append(maybe, p.schema)
		} else if c.spend() && p.pattern.MatchString(name) {
			surely = append(surely, p.schema)
		}
	}
	switch rest := additional(s); {
	case surely != nil || rest == nil:
	case maybe != nil:
		maybe = append(maybe, rest)
	default:
		surely = written{rest}
	}
	return surely, maybe
}

func (c *comparison) property(r *js.Schema, w written, name string) *difference {
	var value written
	for _, s := range w {
		surely, _ := c.schemasOf(s, name)
		value = append(value, surely...)
	}
	surely, maybe := c.schemasOf(r, name)
	for _, reader := range append(surely, maybe...) {
		switch d := c.reads(reader, value); {
		case d == nil:
		case value == nil && r.Properties[name] != nil:
			return &difference{d.at, "the writer's object is open, so it may have anything as " + strconv.Quote(name) +
				` (with "additionalProperties": false it has not)`}
		case r.Properties[name] == nil:
			return &difference{d.at, d.why + " as " + strconv.Quote(name)}
		default:
			return d
		}
	}
	return nil
}

// others compares the properties that no schema names: those that match a pattern of r or, with nil, those that match none.
func (c *comparison) others(r *js.Schema, pattern js.Regexp, reader *js.Schema, w written) *difference {
	if len(w) == 0 {
		return c.reads(reader, nil)
	}
	var d *difference
	for _, s := range w { // one sufficient schema is enough
		if same := patternIn(s, pattern); same != nil {
			d = c.reads(reader, written{same})
		} else {
			d = c.reads(reader, slices.DeleteFunc(written{additional(s)}, func(s *js.Schema) bool { return s == nil }))
			for _, p := range patternsOf(s) {
				if d == nil && (pattern != nil || patternIn(r, p.pattern) == nil) {
					d = c.reads(reader, written{p.schema})
				}
			}
		}
		if d == nil {
			break
		}
	}
	return d
}
