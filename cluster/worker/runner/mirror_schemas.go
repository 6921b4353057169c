package runner

import (
	"context"
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/cluster/internal/registry"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/state/schema"
)

// SchemaAccess is what a mirror needs of the node's schema registry.
type SchemaAccess struct {
	Registry *registry.Registry // nil on a node without one
	// Incarnation tells the connector from earlier ones of its name.
	Incarnation uint64
	// Allowed returns an error unless the owner may take over the registry. A denial does not end the attempt.
	Allowed func() error
}

var errNoRegistry = errors.New("this node has no schema registry; set Config.Schemas to languages.All()")

// mirrorSchemas implements mirror.Schemas.
type mirrorSchemas struct{ *taskEnv }

// State implements mirror.Schemas.
func (m mirrorSchemas) State(ctx context.Context) (state mirror.SchemaState, err error) {
	r := m.Schemas.Registry
	if r == nil {
		return state, errNoRegistry
	}
	ctx, cancel := context.WithTimeout(ctx, retryTimeout)
	defer cancel()
	err = r.Read(ctx, func(s *schema.Registry) error {
		state = mirror.SchemaState{Revision: r.Revision(), MaxBytes: r.MaxBytes()}
		for _, one := range s.Mirrorings() {
			if one.Mirror == m.name && one.Incarnation == m.Schemas.Incarnation {
				state.Mirroring = one
			}
		}
		return nil
	})
	return state, ofRegistry(err)
}

// Languages implements mirror.Schemas.
func (m mirrorSchemas) Languages() map[schema.Type]schema.Language {
	if m.Schemas.Registry == nil {
		return nil
	}
	return m.Schemas.Registry.Languages()
}

// Compare implements mirror.Schemas.
func (m mirrorSchemas) Compare(ctx context.Context, from schema.Snapshot) (found schema.Comparison, err error) {
	if err := m.mayCopy(); err != nil {
		return found, err
	}
	ctx, cancel := context.WithTimeout(ctx, retryTimeout)
	defer cancel()
	keeps := m.keptSubjects()
	err = m.Schemas.Registry.Check(ctx, func(s *schema.Registry) (rows []schema.Row, _ error) {
		found, rows = s.Copy(m.name, m.Schemas.Incarnation, from, keeps)
		return rows, nil
	})
	return found, ofRegistry(err)
}

// Copy implements mirror.Schemas.
func (m mirrorSchemas) Copy(ctx context.Context, revision int64, from schema.Snapshot) (found schema.Comparison, err error) {
	if err := m.mayCopy(); err != nil {
		return found, err
	}
	ctx, cancel := context.WithTimeout(ctx, retryTimeout) // a later call continues with what is left
	defer cancel()
	keeps := m.keptSubjects()
	err = m.Schemas.Registry.Write(ctx, func(s *schema.Registry) (rows []schema.Row, _ error) {
		if m.Schemas.Registry.Revision() != revision {
			return nil, mirror.ErrSchemasChanged
		}
		found, rows = s.Copy(m.name, m.Schemas.Incarnation, from, keeps)
		return rows, nil
	})
	return found, ofRegistry(err)
}

// Adopt implements mirror.Schemas.
func (m mirrorSchemas) Adopt(ctx context.Context) (warnings []string, err error) {
	if m.Schemas.Registry == nil {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, retryTimeout)
	defer cancel()
	others, err := m.Schemas.Registry.Release(ctx, m.name, m.mayCopy)
	for _, name := range others {
		warnings = append(warnings, fmt.Sprintf("the schema registry stays read-only until the mirror %s is promoted too", name))
	}
	return warnings, ofRegistry(err)
}

func (m mirrorSchemas) mayCopy() error {
	if m.Schemas.Registry == nil {
		return errNoRegistry
	}
	if err := m.Schemas.Allowed(); err != nil {
		return fmt.Errorf("the mirror's owner needs Alter on the cluster to copy schemas: %w", err)
	}
	return nil
}

// keptSubjects tells the subjects whose deletions are not copied. After a promotion, users tidy up the old registry, and records
// here still need its schemas. Not every subject names its topic, so only those of mirrored topics follow from then on.
func (m mirrorSchemas) keptSubjects() func(subject string) bool {
	logs, promoted := mirrorLogs(m), false
	for name := range m.Port.Table().Topics {
		if t, _ := logs.Topic(name); t.Promotion != nil {
			promoted = true
			break
		}
	}
	return func(subject string) bool {
		if !promoted {
			return false
		}
		t, _ := logs.Topic(registry.ResourceOf(subject).Name)
		return !t.Mirrored()
	}
}

func ofRegistry(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("this cluster's schema registry: %w", err)
}
