// Package queuestate is the machine of the partitions of __queue_state: for each stream, rows that it does not look into, as
// a fold over committed batches.
//
// The actor of a stream has lives. Each goes one way, at the partition that PartitionOf names:
//
//	ask Last → life = last.Next(term) → append OpenFrame → ask Load, page by page → append SaveFrame 1, 2, 3 …
//
// The rows of a deleted topic go like this: ask Streams, then for each ask Drop and append its answer, until that is empty.
//
// Every append begins with the stream's head, a record that says which life writes and the number of its save. Each row is
// a record of its own. An append is one entry of the log, however many batches it has, so it is committed whole or not at all.
//
// Invariants:
//   - All is decided in Admit. Apply lets the newest record of a key win, as compaction does, so what compaction leaves of
//     a log gives the same state as the log.
//   - No record of a life enters the log behind the Open of a later one, and none of a save behind a later save.
//   - What was admitted may never be committed. Then it still fences at this replica, which can end a life, but no later one.
//   - A save that makes its stream no larger is never refused for size.
//
// It must not do I/O and reads no clock.
package queuestate
