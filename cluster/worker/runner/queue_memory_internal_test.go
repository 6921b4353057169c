package runner

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
)

// Goal: a response is taken whole if the share has room for one of each partition. Method: each queue in turn gets the footprint of
// 1 MiB of 400-byte changes; then all drain evenly, and get the same again whenever they are not paused.
func TestQueuesTakeWholeResponses(t *testing.T) {
	const response, drained = 1750 << 10, 50 << 10
	for partitions, pool := range map[int]*budget.Pool{12: budget.NewPool(38 << 20), 300: budget.NewPool(2 << 30), 1000: nil} {
		k := &sink{taskEnv: newTaskEnv(Attempt{Memory: pool})}
		for p := range partitions {
			k.parts = append(k.parts, &part{number: p})
		}
		pool.Account(k.name).Hold(2 * fetchBytes) // the fetcher's
		m := newMerger(k)
		for i := range 100 * partitions {
			q, change := m.queues[k.parts[i%partitions]], -drained
			if !m.paused(q) {
				change = response
			}
			q.footprint, m.footprint = q.footprint+change, m.footprint+int64(change)
			q.bytes = q.footprint * 2 / 3
			if change > 0 && m.full(q) {
				t.Fatalf("%d partitions: a queue needs %d bytes and may have %d", partitions, q.footprint, m.limit)
			}
			m.charge()
		}
	}
}
