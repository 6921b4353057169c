// Package solo runs all tasks of a topology on the goroutine of its caller, and leaves nothing behind: there is no application, no
// topic of its own, no group and no commit. The tasks are those of topology/task.
//
//	port.Fetch → feed → task → lane (a repartition topic in memory) → task → the topology's own functions
//
// The tasks keep event time as they do in an application: the run answers their surveys from the positions that it holds.
//
// Invariants:
//   - A function of the topology that blocks holds back everything: at most one answer a partition waits meanwhile.
//   - Whatever was fetched is released, also what comes after the end.
//
// It must not start goroutines, write to the cluster, or know SQL.
package solo
