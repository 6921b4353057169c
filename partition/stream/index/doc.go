// Package index tracks which records of one partition are in a stream, and under which subjects.
//
//	rows ── New ─→ Load (a block from the cache) │ Add, Advance (from the log) ─→ limits ─→ Observer
//	                                             │
//	       open block ─ full → cache, a few stay ┴→ Get, Next, Count, Last, …        Changes ─→ rows
//
// An index is a fold over the log, and a checkpoint. The checkpoint says what was removed below an offset T, and which
// limits hold from T on. A rebuild applies no limits below T, and from there the checkpoint's, unless they were raised since.
//
// The checkpoint also says which rollups have acted; see rollups.go.
//
// Record metadata is stored in blocks of 4096 offsets, which never change once they are full. Memory holds a bit for each offset,
// a summary of each block and of each subject, the message ids of the duplicate window, and a few blocks.
//
// With Limits.Markers, the last record of a subject lapses when it expires: it stays, with one more bit set, until the subject
// gets another record. The index's owner writes that record.
//
// The owner uses an index in this order:
//  1. New, with the rows of all Changes so far.
//  2. Up to the last stable offset: Load, and where that gives nothing, Add and Advance from End on.
//  3. SetLimits and Expire. From here on the results describe the stream; Observe.
//  4. After each step Err, before any result of the index is sent; and Changes, if Unsaved.
//
// Invariants:
//   - a record that a checkpoint has as removed never comes back, and one that it has as kept is removed only by later events;
//   - limits only ever remove records that are older than the one that is added, or that one, so the log may be cut at Keep;
//   - no result depends on the content of the cache, except for compacted records that no reader has missed yet;
//   - every block but the open one has a record that is not removed.
//
// It is for one goroutine at a time. It must not read a clock, or do any I/O but through its Cache.
package index
