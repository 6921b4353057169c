package mirror

import (
	"context"
	"errors"

	"github.com/millstream-io/millstream/state/schema"
)

// Schemas gives access to the schema registry of a Target. Compare, Copy and Adopt need Alter on the cluster.
type Schemas interface {
	// State sees every change that was acknowledged before the call.
	State(ctx context.Context) (SchemaState, error)
	// Languages returns the registry's parsers. The map is read-only.
	Languages() map[schema.Type]schema.Language

	// Compare is Copy without any change.
	Compare(ctx context.Context, from schema.Snapshot) (schema.Comparison, error)
	// Copy makes the registry a read-only copy of another, unless they conflict, and returns when that is durable. The snapshot must
	// have been read after the State that has the revision, so that it cannot undo a later one. Error: ErrSchemasChanged.
	Copy(ctx context.Context, revision int64, from schema.Snapshot) (schema.Comparison, error)
	// Adopt makes the registry this cluster's own, and may be repeated. It also serves a mirror that has been removed, or has never
	// copied a schema. The warnings name other mirrors that keep the registry read-only.
	Adopt(ctx context.Context) (warnings []string, err error)
}

// ErrSchemasChanged means that the registry is no longer at a revision.
var ErrSchemasChanged = errors.New("the schema registry has changed meanwhile")

// SchemaState is the state of a Target's registry.
type SchemaState struct {
	schema.Mirroring // zero until this mirror has begun to copy

	Revision int64
	MaxBytes int64 // of all versions
}
