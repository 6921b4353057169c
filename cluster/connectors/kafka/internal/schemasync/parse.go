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
	byPlace := make(map[place]schema.Schema, len(c.Versions))
	for _, v := range c.Versions {
		byPlace[placeOf(v)] = v.Schema
	}
	find := func(ref schema.Reference) (schema.Schema, error) {
		if s, ok := byPlace[place{ref.Subject, ref.Number}]; ok {
			return s, nil
		}
		return schema.Schema{}, fmt.Errorf("the reference %.200q leads nowhere", ref.Name)
	}
	known := p.rejected
	if p.origin != c.Origin {
		known = nil
	}
	p.origin, p.rejected = c.Origin, make(map[schema.ID]bool, len(known))
	for _, v := range c.Versions {
		if rejected, parsed := known[v.ID]; parsed {
			p.rejected[v.ID] = rejected
		} else if _, parsed := p.rejected[v.ID]; !parsed && ctx.Err() == nil {
			p.rejected[v.ID] = !parses(languages[v.Type], v.Schema, find)
		}
		if p.rejected[v.ID] {
			c.omitted.add(omitUnparsed, versionName(v))
		}
	}
}

func parses(language schema.Language, s schema.Schema, find func(schema.Reference) (schema.Schema, error)) bool {
	if language == nil || len(s.Text) > schema.MaxSchemaBytes {
		return false
	}
	_, err := schema.Parse(language, s, find)
	return err == nil
}
