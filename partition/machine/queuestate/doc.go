// Package queuestate is the state machine of the partitions of __queue_state. For each stream it holds opaque rows, as a fold
// over committed batches.
//
// Each incarnation of a stream's actor (a Life) follows these steps, at the partition that PartitionOf names:
//
//	query Last → incarnation = last.Next(term) → append OpenFrame → query Load, page by page → append SaveFrame 1, 2, 3 …
//
// To remove the rows of a deleted topic: query Streams, then for each stream query Drop and append the result, until that is
// empty.
//
// Every append begins with the stream's head, a record with the writing incarnation and the number of its save. Each row is a
// separate record. An append is one log entry, however many batches it has, so it commits atomically.
//
// Invariants:
//   - Admit makes all decisions. Apply lets the newest record of a key win, as compaction does, so a compacted log gives the same
//     state as the full log.
//   - No record of an incarnation enters the log after the Open of a later incarnation, and no record of a save after a later
//     save.
//   - An admitted append may never be committed. It still fences at this replica, which can end an incarnation, but no later one.
//   - A save that does not enlarge its stream is never rejected for size.
//
// It must not do I/O and reads no clock.
package queuestate
