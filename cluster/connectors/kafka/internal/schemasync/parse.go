package schemasync

import (
	"context"
	"fmt"

	"github.com/millstream-io/millstream/state/schema"
)

// parseCheck finds the schemas that this cluster's parsers reject. It parses each ID once.
type parseCheck struct {
	origin   string
	rejected map[schema.ID]bool // has every ID that was parsed
}

// run parses until its context ends, and names all versions that are known to be rejected.
func (p *parseCheck) run(ctx context.Context, languages map[schema.Type]schema.Language, c *content) {
	find := referencesOf(c)
	known := p.rejected
	if p.origin != c.Origin {
		known = nil
	}
	p.origin, p.rejected = c.Origin, make(map[schema.ID]bool, len(known))
	for _, v := range c.Versions {
		if rejected, parsed := known[v.ID]; parsed {
			p.rejected[v.ID] = rejected
		} else if _, parsed := p.rejected[v.ID]; !parsed && ctx.Err() == nil {
			p.rejected[v.ID] = parse(languages[v.Type], v.Schema, find) == nil
		}
		if p.rejected[v.ID] {
			c.omitted.add(omitUnparsed, versionName(v))
		}
	}
}

// referencesOf returns what finds the references of a snapshot's schemas.
func referencesOf(c *content) func(schema.Reference) (schema.Schema, error) {
	byPlace := make(map[place]schema.Schema, len(c.Versions))
	for _, v := range c.Versions {
		byPlace[placeOf(v)] = v.Schema
	}
	return func(ref schema.Reference) (schema.Schema, error) {
		if s, ok := byPlace[place{ref.Subject, ref.Number}]; ok {
			return s, nil
		}
		return schema.Schema{}, fmt.Errorf("the reference %.200q leads nowhere", ref.Name)
	}
}

// parse returns nil for a schema that is rejected.
func parse(language schema.Language, s schema.Schema, find func(schema.Reference) (schema.Schema, error)) schema.Parsed {
	if language == nil || len(s.Text) > schema.MaxSchemaBytes {
		return nil
	}
	parsed, err := schema.Parse(language, s, find)
	if err != nil {
		return nil
	}
	return parsed
}
