package schemaconvert

// A recursive schema is cut where a struct below the top can contain itself:
//
//	record Node {price: decimal(20, 2), next: [null, Node], children: array<Node>}
//	struct      {price: decimal(20, 2), next: JSON,         children: array<JSON>}

import (
	"slices"

	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// cuts has the finite form of each schema that a layout has decoded a value with. If it is nil, such values get no schema.
type cuts map[*data.Schema]*data.Schema

var (
	cutJSON = withOptional(anyJSON, true)
	// cutDecimal is for a Protobuf decimal without a scale.
	cutDecimal = &data.Schema{Type: data.TypeString, Name: change.NameNumericText, Optional: true}
)

// maxCutSteps bounds the work for one schema. The structs that remain become JSON.
const maxCutSteps = 1_000_000

func cutsFor(r registered.Registry) cuts {
	if _, asked := r.(interface{ CutRecursion() }); asked {
		return cuts{}
	}
	return nil
}

// value converts a freshly decoded value in place.
func (c cuts) value(v data.Value) data.Value {
	if c[v.Schema] == nil {
		c[v.Schema] = (&cutter{parts: maxReadParts, steps: maxCutSteps}).cut(v.Schema, 0)
	}
	return data.Value{Schema: c[v.Schema], Tree: cutTree(v, c[v.Schema])}
}

// cutter has what is left of the bounds for one schema.
type cutter struct{ parts, steps int }

func (c *cutter) cut(s *data.Schema, depth int) *data.Schema {
	switch c.parts--; {
	case s.Name == data.NameDecimal && typed.CheckName(s) != nil:
		return cutDecimal
	case s.Type < data.TypeArray:
		return s
	case c.parts < 0 || depth >= maxReadDepth, depth > 0 && len(s.Fields) > 0 && c.leadsTo(s, &s.Fields[0], map[*data.Field]bool{}):
		return cutJSON
	}
	finite := *s
	finite.Fields = slices.Clone(s.Fields)
	for i, f := range s.Fields {
		finite.Fields[i].Schema = c.cut(f.Schema, depth+1)
	}
	if s.Element != nil {
		finite.Element = c.cut(s.Element, depth+1)
	}
	if s.Key != nil {
		finite.Key = c.cut(s.Key, depth+1)
	}
	return &finite
}

// leadsTo reports whether s contains a struct. Its first field identifies that, since an optional copy shares the fields.
func (c *cutter) leadsTo(s *data.Schema, first *data.Field, seen map[*data.Field]bool) bool {
	leads := func(part *data.Schema) bool {
		if c.steps--; part == nil || len(part.Fields) == 0 {
			return part != nil && c.leadsTo(part, first, seen)
		}
		id := &part.Fields[0]
		isNew := !seen[id]
		seen[id] = true
		return id == first || c.steps < 0 || isNew && c.leadsTo(part, first, seen)
	}
	return leads(s.Key) || leads(s.Element) || slices.ContainsFunc(s.Fields, func(f data.Field) bool { return leads(f.Schema) })
}

func cutTree(v data.Value, to *data.Schema) any {
	switch {
	case v.Tree == nil:
		return nil
	case to == cutJSON:
		return string(data.AppendJSON(nil, data.Value{Tree: withoutSchema(v)}))
	case to == cutDecimal:
		return string(data.AppendText(nil, data.Value{Tree: v.Tree}))
	}
	switch tree := v.Tree.(type) {
	case data.Object:
		for i := range tree {
			tree[i].Value = cutTree(v.Member(i), to.Fields[i].Schema)
		}
	case []any:
		for i := range tree {
			tree[i] = cutTree(v.Element(tree[i]), to.Element)
		}
	case data.Map:
		for i, e := range tree {
			tree[i].Key = cutTree(data.Value{Schema: v.Schema.Key, Tree: e.Key}, to.Key)
			tree[i].Value = cutTree(v.Element(e.Value), to.Element)
		}
	}
	return v.Tree
}
