package copier

// The tasks of a mirror share a topic's partitions, and one task copies its settings and groups. They learn from each other's checkpoints
// that the other cluster no longer has the log that was copied.

import (
	"context"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

// Replaced reports whether a task has found a topic to be recreated or truncated in the other cluster. stored is from mirror.Offsets.
func Replaced(stored map[string]connect.Position, t mirror.Topic) bool {
	for n := range t.Partitions {
		if Cause(storedStop(stored, t.Partition(n)).Cause).replaces() {
			return true
		}
	}
	return false
}

func storedStop(stored map[string]connect.Position, p mirror.Partition) mirror.Stop {
	if !strings.Contains(stored[mirror.CheckpointName(p)].Note, `"stop"`) { // spares the decoding of nearly all
		return mirror.Stop{}
	}
	c, _ := mirror.StoredCheckpoint(stored, p)
	return c.Stop
}

// replacedElsewhere returns why a partition of another task stops a topic, or "".
func replacedElsewhere(env *site.Env, stored map[string]connect.Position, t mirror.Topic) string {
	for n := range t.Partitions {
		if env.Owns(t.Name, n) {
			continue
		}
		if stop := storedStop(stored, t.Partition(n)); Cause(stop.Cause).stopsTopic(t) {
			return stop.Reason
		}
	}
	return ""
}

func (c *copier) startPeerCheck(ctx context.Context, now time.Time) {
	if c.env.Task.Count == 1 || c.peerChecks.running || now.Sub(c.peerChecks.last) < c.refresh {
		return
	}
	c.peerChecks.running = true
	c.start(ctx, func() result {
		stored, err := c.env.Target.Offsets.Stored(ctx)
		return func(now time.Time) {
			// While the source offsets cannot be read, they cannot be written either, and that ends the task attempts.
			if c.peerChecks = (rounds{last: now}); err != nil {
				return
			}
			for _, t := range c.ordered {
				if t.elsewhere = replacedElsewhere(c.env, stored, t.Topic); t.elsewhere != "" {
					c.haltTopic(now, t)
				}
			}
		}
	})
}
