package group

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// Renewals returns batches that commit every offset that can expire once more at nowMs, with the same time to live. Without them,
// a cluster restored from an old backup would expire its groups before their consumers return. No transaction may be open.
func (m *Machine) Renewals(nowMs int64) []record.Batch {
	var batches []record.Batch
	for _, name := range slices.Sorted(maps.Keys(m.groups)) {
		for _, p := range slices.SortedFunc(maps.Keys(m.groups[name]), compare) {
			v := m.groups[name][p]
			if v.generation != NoGeneration || v.timeMs >= nowMs {
				continue
			}
			if v.expiresMs > 0 {
				v.expiresMs = max(v.expiresMs, v.expiresMs+nowMs-v.timeMs) // "never" would overflow
			}
			v.timeMs = nowMs
			var b record.Builder
			err := b.Append(&record.Record{TimestampMs: nowMs, Key: appendKey(nil, name, p), Value: appendValue(nil, v)})
			must(err == nil, "append a committed offset: %v", err)
			batches = append(batches, b.Frame())
		}
	}
	return batches
}
