// Package offline works on the data directories of nodes that do not run: it inspects one, recovers a cluster from its survivors, and
// restores a backup. Package cluster has the public names and their documentation.
//
// It replays a log with the same core as a running replica, one input after the other and without an actor (log.go).
//
// Invariants: it holds the lock of each directory that it opens; a directory that it has begun to change cannot be started until the work
// is complete, and a second run completes it; whatever it gives up is recorded as a loss.
//
// It must not start an actor, or open a listener.
package offline
