package registry

import (
	"context"

	"github.com/millstream-io/millstream/state/schema"
)

// ReadRevision is Read for a caller that keeps what it derives from the schemas. revision is comparable, and differs whenever they do.
func (r *Registry) ReadRevision(ctx context.Context, ask func(s *schema.Registry, revision any)) error {
	return r.Read(ctx, func(s *schema.Registry) error {
		ask(s, r.shown.position)
		return nil
	})
}
