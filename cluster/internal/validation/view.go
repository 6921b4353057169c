package validation

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/state/schema"
)

// view is the versions of the registry that are not deleted, as one read has found them.
type view struct {
	*catalog
	read  uint64    // the number of that read
	began time.Time // of that read
}

// catalog is immutable, apart from the record names that its schemas get when they are first needed.
type catalog struct {
	revision   any // see Registry
	schemas    map[schema.ID]*knownSchema
	registered map[registration]struct{}
}

type registration struct {
	id      schema.ID
	subject string
}

type knownSchema struct {
	schema.Schema
	names atomic.Pointer[recordNames] // nil until it is parsed
}

// newCatalog keeps the record names of the previous catalog, which may be nil. An id can come back with another schema after the
// registry's topic was deleted.
func newCatalog(revision any, versions []schema.Version, previous *catalog) *catalog {
	c := &catalog{revision: revision, schemas: map[schema.ID]*knownSchema{}, registered: make(map[registration]struct{}, len(versions))}
	for _, v := range versions {
		c.registered[registration{v.ID, v.Subject}] = struct{}{}
		if c.schemas[v.ID] != nil {
			continue
		}
		s := &knownSchema{Schema: v.Schema}
		c.schemas[v.ID] = s
		if previous == nil {
			continue
		}
		if old := previous.schemas[v.ID]; old != nil && old.Type == s.Type && old.Text == s.Text {
			if names := old.names.Load(); names != nil && !names.unparsed {
				s.names.Store(names)
			}
		}
	}
	return c
}
