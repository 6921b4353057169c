package statements

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/partition/placement"
)

// mirrorNames has the connectors that have copied topics. It is computed once per table.
type mirrorNames struct {
	of    *placement.Table
	names map[string]bool
}

// withoutFormerCopies leaves a mirror out for a topic that has only the name of one of its copies, as after a result was computed anew.
// A mirror never writes such a topic. The argument is shared, and is not changed.
func (e *Engine) withoutFormerCopies(states map[string][]capturestate.Table) map[string][]capturestate.Table {
	if len(states) == 0 {
		return states
	}
	table, mirrors := e.ports.Table(), e.mirrors.Load()
	if mirrors == nil || mirrors.of != table {
		mirrors = &mirrorNames{of: table, names: map[string]bool{}}
		for _, t := range table.Topics {
			if t.Mirror != nil {
				mirrors.names[t.Mirror.Mirror] = true
			}
		}
		e.mirrors.Store(mirrors)
	}
	if len(mirrors.names) == 0 {
		return states
	}
	kept := maps.Clone(states)
	isMirror := func(s capturestate.Table) bool { return mirrors.names[s.Connector] }
	for topic, all := range states {
		if t := table.Topics[topic]; t != nil && t.Mirror == nil && slices.ContainsFunc(all, isMirror) {
			if kept[topic] = slices.DeleteFunc(slices.Clone(all), isMirror); len(kept[topic]) == 0 {
				delete(kept, topic)
			}
		}
	}
	return kept
}
