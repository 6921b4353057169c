package registered

import (
	"context"
	"sync"

	"github.com/millstream-io/millstream/state/schema"
)

// InMemory returns a registry that persists nothing, for testing a topology. It behaves like a node's registry.
func InMemory(languages map[schema.Type]schema.Language) Registry {
	return &memory{core: schema.New(languages)}
}

type memory struct {
	mu   sync.Mutex
	core *schema.Registry
}

func (m *memory) Register(_ context.Context, subject string, s schema.Schema) (schema.Version, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	v, rows, err := m.core.Register(schema.Version{Subject: subject, Schema: s})
	for _, row := range rows {
		if err := m.core.Apply(row); err != nil {
			return v, err
		}
	}
	return v, err
}

func (m *memory) Schema(_ context.Context, id schema.ID) (schema.Schema, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.core.Schema(id)
}

func (m *memory) Version(_ context.Context, subject string, n schema.Number, w schema.Which) (schema.Version, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.core.Version(subject, n, w)
}
