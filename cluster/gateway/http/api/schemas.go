package api

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/cluster/readable"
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
	if d == nil {
		return raw
	}
	return []byte(readable.Unquote(d.JSON))
}

// schemas caches the schemas that one read has met, of subjects that the caller may describe.
type schemas struct {
	c        call
	registry *registry.Registry // may be nil
	known    map[schema.ID]*readable.Schema
	unknown  map[schema.ID]bool
	there    map[schema.ID]bool // all ids of the registry, once unknown is full: no others are looked up then
	since    time.Time          // when unknown was last emptied
}

func (c call) newSchemas() *schemas {
	return &schemas{c: c, registry: c.Registry(), known: map[schema.ID]*readable.Schema{}, unknown: map[schema.ID]bool{}}
}

// decode returns nil for bytes that match no schema.
func (s *schemas) decode(b []byte) *decoded {
	if len(b) < frameBytes || b[0] != 0 {
		return nil
	}
	id := schema.ID(binary.BigEndian.Uint32(b[1:]))
	found, err := s.find(id)
	if err != nil {
		return nil
	}
	text, err := found.Transcoder.PayloadJSON(b[frameBytes:])
	if err != nil {
		return nil
	}
	return &decoded{id, found.Type, string(text)}
}

var errNoSchema = errors.New("its schema is not registered, you may not describe its subject, or the registry is unavailable")

func (s *schemas) find(id schema.ID) (found *readable.Schema, _ error) {
	if s.known[id] != nil {
		return s.known[id], nil
	}
	if time.Since(s.since) > forgetAfter {
		clear(s.unknown)
		s.there, s.since = nil, time.Now()
	}
	if s.registry == nil || id <= 0 || s.unknown[id] || len(s.unknown) >= maxUnknown && !s.there[id] {
		return nil, errNoSchema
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
		found, err = s.compile(r, versions[0].Schema)
		return err
	})
	if err != nil {
		s.unknown[id] = true
		return nil, errNoSchema
	}
	if len(s.known) == maxKnown {
		clear(s.known)
	}
	s.known[id] = found
	return found, nil
}

func (s *schemas) compile(r *schema.Registry, source schema.Schema) (*readable.Schema, error) {
	parsed, err := r.Parse(source)
	transcoder, ok := parsed.(schema.Transcoder)
	if err != nil || !ok {
		return nil, errNoSchema
	}
	compiled := &readable.Schema{Type: cmp.Or(source.Type, schema.Avro), Transcoder: transcoder}
	if s.c.Decoder != nil && s.c.Flag("decode") {
		// After an error, the transcoder decodes.
		compiled.Decode, _ = s.c.Decoder(source, func(ref schema.Reference) (schema.Schema, error) {
			v, err := r.Version(ref.Subject, ref.Number, schema.AlsoDeleted)
			return v.Schema, err
		})
	}
	return compiled, nil
}

func (s *schemas) mayKnow(v schema.Version) bool {
	return s.c.Port.Operations(s.c.Who, registry.ResourceOf(v.Subject)).Has(access.Describe)
}
