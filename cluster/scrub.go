package cluster

import (
	"fmt"
	"maps"
	"slices"
	"sync/atomic"

	"github.com/millstream-io/millstream/actors/scrub"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/proto/record"
)

// scrubbed is the scrubber's progress, for metrics.
type scrubbed struct {
	bytes  atomic.Uint64
	passMs atomic.Int64 // when the last pass ended, since 1970; 0 before the first
}

func (m *Member) startScrubber() error {
	if m.config.ScrubInterval < 0 {
		return nil
	}
	m.system.Register(scrub.Kind(scrub.Ports{
		Store: &watchedStore{LogStore: m.store.Uncached(), damage: m.damage}, Interval: m.config.ScrubInterval,
		Replicas: func() []record.ReplicaID { return slices.Sorted(maps.Keys(m.directory.here.Load().byID)) },
		Read:     func(bytes int) { m.scrubbed.bytes.Add(uint64(bytes)) },
		Passed:   func() { m.scrubbed.passMs.Store(m.config.Now().UnixMilli()) },
	}, supervise.Task()))
	if _, err := m.system.Activate(scrub.KindName, "log", 1); err != nil {
		return fmt.Errorf("start the scrubber: %w", err)
	}
	return nil
}
