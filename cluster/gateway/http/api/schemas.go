package api

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/registry"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema"
)

// Any bytes that begin with 0 look like the registry's wire format, so the registry lookups of one read are bounded.
const (
	frameBytes  = 5
	maxKnown    = 256
	maxUnknown  = 64
	forgetAfter = 10 * time.Second
)

// decoded is a key or a value that has a schema.
type decoded struct {
	ID   schema.ID   `json:"id"`
	Type schema.Type `json:"type"`
	JSON string      `json:"json"`
}

// or returns the JSON, or raw if there is none.
func (d *decoded) or(raw []byte) []byte {
	if d == nil {
		return raw
	}
	return []byte(d.JSON)
}

// plain is like or, but returns a JSON string without its quotes.
func (d *decoded) plain(raw []byte) []byte {
	var text *string
	if d != nil && json.Unmarshal([]byte(d.JSON), &text) == nil && text != nil {
		return []byte(*text)
	}
	return d.or(raw)
}

// schemas caches the schemas that one read has met, of subjects that the caller may describe.
type schemas struct {
	c        call
	registry *registry.Registry // may be nil
	known    map[schema.ID]transcoder
	unknown  map[schema.ID]bool
	there    map[schema.ID]bool // all ids of the registry, once unknown is full: no others are looked up then
	since    time.Time          // when unknown was last emptied
}

type transcoder struct {
	schema.Transcoder
	language schema.Type
}

func (c call) newSchemas() *schemas {
	return &schemas{c: c, registry: c.Registry(), known: map[schema.ID]transcoder{}, unknown: map[schema.ID]bool{}}
}

// decode returns nil for bytes that match no schema.
func (s *schemas) decode(b []byte) *decoded {
	if s.registry == nil || len(b) < frameBytes || b[0] != 0 {
		return nil
	}
	id := schema.ID(binary.BigEndian.Uint32(b[1:]))
	t, ok := s.known[id]
	if !ok {
		if t, ok = s.find(id); !ok {
			return nil
		}
	}
	text, err := t.PayloadJSON(b[frameBytes:])
	if err != nil {
		return nil
	}
	return &decoded{id, t.language, string(text)}
}

func (s *schemas) find(id schema.ID) (t transcoder, ok bool) {
	if time.Since(s.since) > forgetAfter {
		clear(s.unknown)
		s.there, s.since = nil, time.Now()
	}
	if id <= 0 || s.unknown[id] || len(s.unknown) >= maxUnknown && !s.there[id] {
		return t, false
	}
	ctx, cancel := context.WithTimeout(s.c.Context(), lookupTimeout/4)
	defer cancel()
	err := s.registry.ReadLasting(ctx, func(r *schema.Registry) error {
		if len(s.unknown) == maxUnknown-1 {
			s.there = map[schema.ID]bool{}
			for _, v := range r.Versions("", schema.AlsoDeleted) {
				s.there[v.ID] = true
			}
		}
		versions, err := r.VersionsWith(id, schema.AlsoDeleted)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(versions, s.mayKnow) {
			return fault.TopicDenied
		}
		parsed, err := r.Parse(versions[0].Schema)
		t.Transcoder, ok = parsed.(schema.Transcoder)
		t.language = cmp.Or(versions[0].Type, schema.Avro)
		return err
	})
	if err != nil || !ok {
		s.unknown[id] = true
		return t, false
	}
	if len(s.known) == maxKnown {
		clear(s.known)
	}
	s.known[id] = t
	return t, true
}

func (s *schemas) mayKnow(v schema.Version) bool {
	return s.c.Port.Operations(s.c.Who, registry.ResourceOf(v.Subject)).Has(access.Describe)
}
