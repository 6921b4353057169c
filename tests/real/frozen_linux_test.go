//go:build integration

package real

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Goal: a leader that was frozen, and does not know that others lead since, acknowledges nothing that is lost. Method: each node
// in turn is stopped for longer than an election takes while an idempotent producer writes, and continues afterwards.
func TestFrozenLeaders(t *testing.T) {
	w := startTrio(t)
	createWith(t, w.Brokers(), 3)
	var acked journal
	for i, s := range w.Servers {
		// This is how long the client waits for a response from the frozen node.
		stop := load(t, w.Brokers(), i, &acked, kgo.ProduceRequestTimeout(time.Second), kgo.RequestTimeoutOverhead(time.Second))
		acked.awaitMore(t, 200)
		s.Pause()
		acked.awaitMore(t, 2000) // by the others, as soon as they lead
		s.Resume()
		acked.awaitMore(t, 200)
		stop()
		if faults := check(t, w.Brokers(), &acked); len(faults) > 0 {
			t.Fatalf("node %d frozen: %d faults, the first ones %v", i, len(faults), faults[:min(5, len(faults))])
		}
	}
	w.Stop()
}
