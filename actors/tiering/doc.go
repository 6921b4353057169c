// Package tiering runs tiered storage on a node: one offload.Task for each tiered partition that it leads, the check that all nodes
// share the object store, and on the controller's node the removal of deleted topics.
//
//	each second: table, views → Task.Due → pool: Task.Run → the next job of that partition → Status, Report
//
// Invariants:
//   - the scan reads only published views, so it wakes no quiescent replica;
//   - at most Workers jobs run, and a partition has at most one job, running or queued;
//   - no partition uses the object store until this node has seen there the probe object of every node that is not away;
//   - a node that may be a copy of another writes and deletes nothing there: see ownership.go.
//
// It must not decide what is uploaded or deleted within a partition, and its actor never blocks.
package tiering
