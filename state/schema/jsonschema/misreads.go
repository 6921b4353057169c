package jsonschema

import (
	"fmt"
	"slices"
	"strings"

	js "github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/jsontext"
)

// The bounds of a comparison. Nested choices multiply.
const (
	maxSteps = 1_000_000
	maxDepth = 2000
)

// Misreads implements schema.Parsed. It reports the first incompatibility, with its path in the reader.
func (s *Schema) Misreads(writer schema.Parsed) []string {
	c := newComparison()
	d := c.reads(s.Compiled, written{writer.(*Schema).Compiled})
	switch {
	case c.steps > maxSteps:
		return []string{"the schemas have too many values, or choices in each other, to be compared"}
	case d != nil:
		return []string{"#" + strings.TrimPrefix(strings.TrimPrefix(d.at, base), "#") + ": " + d.why}
	}
	return nil
}

type difference struct{ at, why string }

func differs(reader *js.Schema, keyword, format string, args ...any) *difference {
	return &difference{strings.TrimSuffix(reader.Location+"/"+keyword, "/"), fmt.Sprintf(format, args...)}
}

// written holds the schemas that a written value is known to satisfy.
type written []*js.Schema

type comparedPair struct {
	reader *js.Schema
	of     string
}

// comparison assumes that a pair that it meets again during its own check is compatible, so that recursive schemas terminate.
// Conclusions from such an assumption are discarded if it proves wrong.
type comparison struct {
	known        map[comparedPair]*difference
	efforts      map[validation]int
	same         map[[2]*js.Schema]bool
	twins        map[[2]*js.Schema]*js.Schema
	indexes      map[*js.Schema]*index
	assumed      []comparedPair
	steps, depth int
}

func newComparison() *comparison {
	return &comparison{
		known: map[comparedPair]*difference{}, efforts: map[validation]int{}, same: map[[2]*js.Schema]bool{},
		twins: map[[2]*js.Schema]*js.Schema{}, indexes: map[*js.Schema]*index{},
	}
}

var spent = &difference{}

func (c *comparison) spend() bool {
	c.steps++
	if c.depth > maxDepth {
		c.steps += maxSteps
	}
	return c.steps <= maxSteps
}

// reads returns nil if r accepts everything that may have been written. A nil r accepts everything.
func (c *comparison) reads(r *js.Schema, w written) *difference {
	if r == nil {
		return nil
	}
	q := comparedPair{reader: r}
	for _, s := range w {
		q.of += fmt.Sprintf("%p", s)
	}
	if d, ok := c.known[q]; ok {
		return d
	}
	since := len(c.assumed)
	c.known[q], c.assumed = nil, append(c.assumed, q)
	d := c.eachChoice(nil, nil, w, func(w written) *difference {
		for _, k := range w.kinds() {
			if d := c.takes(r, w, k); d != nil {
				return d
			}
		}
		return nil
	})
	if d != nil {
		for _, q := range c.assumed[since:] {
			if c.known[q] == nil {
				delete(c.known, q)
			}
		}
		c.known[q], c.assumed = d, c.assumed[:since]
	}
	return d
}

// eachChoice checks each path through the writer's anyOf and oneOf, with all schemas that hold on that path, until it finds an
// incompatibility.
func (c *comparison) eachChoice(w written, open [][]*js.Schema, more written, ask func(written) *difference) *difference {
	w, open, more = slices.Clip(w), slices.Clip(open), slices.Clip(more)
	for ; len(more) > 0; more = more[1:] {
		if !c.spend() {
			return spent
		}
		if s := more[0]; !slices.Contains(w, s) {
			w, more, open = append(w, s), append(more, alsoHolds(s)...), append(open, choices(s)...)
		}
	}
	if len(open) == 0 {
		return ask(w)
	}
	for _, branch := range open[0] {
		if d := c.eachChoice(w, open[1:], written{branch}, ask); d != nil {
			return d
		}
	}
	return nil
}

func alsoHolds(s *js.Schema) []*js.Schema {
	if s.Ref != nil {
		return append(slices.Clip(s.AllOf), s.Ref)
	}
	return s.AllOf
}

func choices(s *js.Schema) [][]*js.Schema {
	return slices.DeleteFunc([][]*js.Schema{s.AnyOf, s.OneOf}, func(branches []*js.Schema) bool { return len(branches) == 0 })
}

// takes is reads for the values of one kind, of a writer without choices.
func (c *comparison) takes(r *js.Schema, w written, k kind) *difference {
	c.depth++
	defer func() { c.depth-- }()
	if !c.spend() {
		return spent
	}
	if slices.ContainsFunc(w, func(s *js.Schema) bool { return c.isSame(r, s) }) {
		return nil
	}
	if values, ok := w.values(k); ok {
		return c.takesValues(r, w, values)
	}
	switch {
	case r.Bool != nil && !*r.Bool:
		return differs(r, "", "nothing may stand here, and %s may have been written", k)
	case !k.fits(r):
		return differs(r, "type", "%s may have been written, which cannot be read as %s", k, strings.Join(r.Types.ToStrings(), " or "))
	case r.Enum != nil || r.Const != nil:
		return differs(r, "enum", "only some values are read, and others may have been written")
	}
	for _, part := range alsoHolds(r) {
		if d := c.takes(part, w, k); d != nil {
			return d
		}
	}
	if d := c.someTakes(r.AnyOf, w, k); d != nil {
		return d
	}
	if d := c.oneTakes(r, w, k); d != nil {
		return d
	}
	if d := c.conditions(r, w); d != nil {
		return d
	}
	return c.bounds(r, w, k)
}

func (c *comparison) takesValues(r *js.Schema, w written, values []any) *difference {
	for _, v := range values {
		if !c.spend() {
			return spent
		}
		if !c.allows(r, v) && !slices.ContainsFunc(w, func(s *js.Schema) bool { return !c.allows(s, v) }) {
			return differs(r, "", "%.100s may have been written, and is not read", jsontext.Sorted(v))
		}
	}
	return nil
}

// someTakes reports the incompatibility of the closest branch: the one that fails deepest.
func (c *comparison) someTakes(branches []*js.Schema, w written, k kind) (nearest *difference) {
	for _, branch := range branches {
		d := c.takes(branch, w, k)
		if d == nil {
			return nil
		}
		if nearest == nil || strings.Count(d.at, "/") > strings.Count(nearest.at, "/") {
			nearest = d
		}
	}
	return nearest
}
