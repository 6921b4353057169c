package registry

import (
	"context"

	"github.com/millstream-io/millstream/state/schema"
)

// Revision returns a number that changes with every write. Only a function that Read or Write has called may ask for it.
func (r *Registry) Revision() int64 { return int64(r.shown.next) }

// MaxBytes returns the most that the versions may take together.
func (r *Registry) MaxBytes() int64 {
	if r.o.MaxBytes == 0 {
		return schema.MaxBytes
	}
	return min(r.o.MaxBytes, schema.MaxBytes)
}

// Languages returns the parsers of the Options. They take no lock of the registry. The map is read-only.
func (r *Registry) Languages() map[schema.Type]schema.Language { return r.languages }

// Release ends a mirror's lock, and returns the mirrors that still have one. allowed is asked only if there is something to write.
func (r *Registry) Release(ctx context.Context, mirror string, allowed func() error) (others []string, err error) {
	read := false
	err = r.Write(ctx, func(s *schema.Registry) ([]schema.Row, error) {
		read, others = true, nil
		for _, m := range s.Mirrorings() {
			if m.Mirror != mirror && !m.Released {
				others = append(others, m.Mirror)
			}
		}
		if rows := s.Release(mirror); rows != nil {
			return rows, allowed()
		}
		return nil, nil
	})
	if !read && schema.CodeOf(err) == schema.LogFailed { // the topic is not a registry's, so no mirror has written it
		return nil, nil
	}
	return others, err
}
