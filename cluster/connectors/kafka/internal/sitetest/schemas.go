package sitetest

import (
	"context"
	"errors"
	"sync"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/avro"
)

// Schemas is a registry in memory, with the decisions of a node's. It parses only Avro, and copies every deletion.
type Schemas struct {
	mu       sync.Mutex
	registry *schema.Registry
	revision int64
}

// NewSchemas returns an empty registry.
func NewSchemas() *Schemas {
	s := &Schemas{}
	s.registry = schema.New(s.Languages())
	return s
}

// Write applies the rows that decide returns, which may be none.
func (s *Schemas) Write(decide func(*schema.Registry) ([]schema.Row, error)) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	rows, err := decide(s.registry)
	for _, row := range rows {
		err = errors.Join(err, s.registry.Apply(row))
		s.revision++
	}
	return err
}

// State implements mirror.Schemas.
func (s *Schemas) State(ctx context.Context) (mirror.SchemaState, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := mirror.SchemaState{Revision: s.revision, MaxBytes: schema.MaxBytes}
	for _, m := range s.registry.Mirrorings() {
		state.Mirroring = m
	}
	return state, ctx.Err()
}

// Languages implements mirror.Schemas.
func (s *Schemas) Languages() map[schema.Type]schema.Language {
	return map[schema.Type]schema.Language{schema.Avro: avro.Language{}}
}

func keepsNone(string) bool { return false }

// Compare implements mirror.Schemas.
func (s *Schemas) Compare(_ context.Context, from schema.Snapshot) (schema.Comparison, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	found, _ := s.registry.Copy(Connector, 1, from, keepsNone)
	return found, nil
}

// Copy implements mirror.Schemas.
func (s *Schemas) Copy(_ context.Context, revision int64, from schema.Snapshot) (found schema.Comparison, err error) {
	err = s.Write(func(r *schema.Registry) (rows []schema.Row, _ error) {
		if revision != s.revision {
			return nil, mirror.ErrSchemasChanged
		}
		found, rows = r.Copy(Connector, 1, from, keepsNone)
		return rows, nil
	})
	return found, err
}

// Adopt implements mirror.Schemas.
func (s *Schemas) Adopt(context.Context) ([]string, error) {
	return nil, s.Write(func(r *schema.Registry) ([]schema.Row, error) { return r.Release(Connector), nil })
}
