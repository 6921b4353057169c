// Package atomicwrite appends the records of one statement to a topic: all or none, and at most once.
//
//	one batch:       an idempotent append, which costs one fsync
//	several batches: a Kafka transaction
//
// Append writes whatever the topic has. AppendIf writes only if no other producer has written one of its keys since they were read.
// Cut finds the ends up to which a reader sees only whole statements. Append and Cut disregard the transactions of other producers.
// AwaitCommitted, AwaitWrites and Inputs are for readers from whom an open transaction keeps committed records.
//
// Invariants:
//   - After an error nothing is committed, unless the error wraps ErrOutcomeUnknown.
//   - A writer waits for another transaction only in partitions above those that it has written, so writers do not deadlock. Only
//     an Append of several waves may get to a lower one later, and then ends with ErrLocked.
//
// It must not know SQL, and it checks no ACLs.
package atomicwrite
