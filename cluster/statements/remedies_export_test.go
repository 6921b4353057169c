//go:build node || integration

package statements

import "github.com/millstream-io/millstream/cluster/caller"

// SnapshotCommand returns the remedy for a topic, as a caller gets it.
func SnapshotCommand(e *Engine, who caller.Who, topic string) string {
	return e.requester(who).hideConnectors(e.snapshotCommand(topic))
}
