package directory

// A start replays each log from its last snapshot. The budget for that is shared among all partitions, within bounds: otherwise a
// node with many partitions would read everything that it has stored.
const (
	replayEntries      = 100_000
	leastReplayEntries = 8
	mostReplayEntries  = 10_000

	replayBytes      = 128 << 20
	leastReplayBytes = 8 << 10
	mostReplayBytes  = 16 << 20
)

// replayShare is after how many entries, or bytes, a partition without a state machine takes a snapshot, given the number of
// replicas on the node when it starts.
func replayShare(replicas int) (entries, bytes int) {
	n := max(1, replicas)
	return min(max(replayEntries/n, leastReplayEntries), mostReplayEntries), min(max(replayBytes/n, leastReplayBytes), mostReplayBytes)
}
