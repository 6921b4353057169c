package cluster

// A start reads each log again from its last snapshot on. What that may be for all partitions together is shared out among them,
// within bounds: else a member with many would read all that it has stored.
const (
	replayEntries      = 100_000
	leastReplayEntries = 8
	mostReplayEntries  = 10_000

	replayBytes      = 128 << 20
	leastReplayBytes = 8 << 10
	mostReplayBytes  = 16 << 20
)

// replayShare is after how many entries, or bytes of them, a partition without a machine takes a snapshot, where so many replicas
// live on the member when it starts.
func replayShare(replicas int) (entries, bytes int) {
	n := max(1, replicas)
	return min(max(replayEntries/n, leastReplayEntries), mostReplayEntries), min(max(replayBytes/n, leastReplayBytes), mostReplayBytes)
}
