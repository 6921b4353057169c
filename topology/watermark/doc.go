// Package watermark finds out how far event time has advanced in the topics that applications write, and how far their tables are complete.
//
// Writers send nothing. Each commits, with its input offsets, the newest event time it has read and the oldest it may still emit. A survey
// reads those offsets first and the end offsets of all topics afterwards, so whatever was written for the committed input lies before these
// ends. That gives a Mark for each partition, which holds for a reader once its position has reached the mark's end.
//
//	Tracker.Plan → the caller reads committed offsets, then end offsets → Tracker.Observe → Survey → a Queue in each reader
//
// Time is followed from source to sink over the edges that carry records, not from task to task. These edges have no cycles, also where
// sub-topologies feed each other.
//
// Invariants:
//   - Behind the end of a mark, no record is older than its time by more than the disorder of one source partition.
//   - A partition with lag is never idle, whatever has become of its reader. Pending results hold time back even when their task is idle.
//   - What the sources had when round AsOf began is written before the end of the mark.
//
// It must not read a clock, do I/O, or know how offsets and their notes are stored.
package watermark
