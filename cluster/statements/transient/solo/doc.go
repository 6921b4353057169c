// Package solo is the in-process runner of push queries. It runs all tasks of a topology on its caller's goroutine and leaves
// nothing behind: no application, internal topic, consumer group or commit. The tasks are those of topology/task.
//
//	port.Fetch → feed → task → lane (a repartition topic in memory) → task → the topology's own functions
//
// The tasks track watermarks as they do in an application: the runner serves their surveys from the offsets that it holds in
// memory.
//
// Invariants:
//   - A blocked function of the topology applies backpressure to everything: at most one fetch response per partition waits
//     meanwhile.
//   - All fetched bytes are released, including those that arrive after the end.
//
// It must not start goroutines, write to the cluster, or know SQL.
package solo
