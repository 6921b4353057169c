// Package watermark determines how far event time has advanced in the topics that applications write, and how far their tables
// are complete.
//
// Writers send no watermark records. Each commits, with its input offsets, the newest event time that it has read and the oldest
// that it may still emit. A survey (one polling round) reads those committed offsets first and the end offsets of all topics
// afterwards, so all output of the committed input lies before these ends. That gives a Mark for each partition, which applies to
// a reader once it has reached the mark's end offset.
//
//	Tracker.Plan → the caller reads committed offsets, then end offsets → Tracker.Observe → Survey → a Queue in each reader
//
// Time is tracked from source to sink along the edges that carry records, not from task to task. These edges have no cycles, even
// where sub-topologies feed each other. Only actors send in cycles, and count as one writer; see cycle.
//
// Invariants:
//   - After the end of a mark, no record is older than the mark's time by more than the disorder of one source partition.
//   - A partition with lag is never idle, whatever has happened to its reader. Pending results hold time back even when their
//     task is idle.
//   - The results of all source records that existed when round AsOf began are written before the end of the mark.
//
// It must not read a clock, do I/O, or know how offsets and their metadata are stored.
package watermark
