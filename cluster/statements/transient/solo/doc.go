// Package solo runs all tasks of a topology on the goroutine of its caller, and leaves nothing behind: there is no application, no
// topic of its own, no group and no commit. The tasks are those of topology/task.
//
//	port.Fetch → feed → task → loop (in memory, merged by time) → task → the topology's own functions
//
// A task's mark is the time before which it will write nothing more, but for the disorder of its own input. A loop gives out what is
// not later than the marks of its writers, oldest first, and its reader takes no record of any input that is later than that.
//
// Invariants:
//   - No record is late because of the order in which partitions were fetched, as far as their ends were known.
//   - Where some topics are read from their newest record and others from their oldest, the latter are read first, up to where they
//     ended at the start: a stream finds the rows that its table had.
//   - A function of the topology that blocks holds back everything: at most one answer a partition waits meanwhile.
//   - Whatever was fetched is released, also what comes after the end.
//
// It must not start goroutines, write to the cluster, or know SQL.
package solo
