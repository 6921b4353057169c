// Package txn is all that is decided about transactions. Machine is the machine of the partitions of
// __transaction_state: one Row for each transactional id, as a fold over committed batches. Coordinator is the core that
// decides for one id: which producer has it, which partitions its transaction writes to, and how that ends.
//
//	Init, Add, End, Abort → Coordinator.Step → Append → log → Machine.Apply
//	                                  Reply, Mark ← Step ← Appended
//
// A transaction goes round one way. It is decided when the log has its Prepare row; markers only tell the partitions.
//
//	Empty → Ongoing → PrepareCommit | PrepareAbort → (markers) → CompleteCommit | CompleteAbort → Ongoing …
//
// A row's key is Kafka's TransactionLogKey version 0, its value TransactionLogValue version 1. What Kafka does not store
// is in tagged fields of our own, which its readers step over.
//
// Invariants:
//   - A row is the whole state, and one is under way at most: what changes meanwhile goes with the next, and a write whose
//     outcome is unknown is made again.
//   - No marker is asked for, and nothing but Describe is answered, before the log has the row that it follows from.
//   - A coordinator that was replaced may not know. So it answers only what stays true (a partition of this epoch is
//     known, an epoch is over), or what a write after the request has confirmed.
//   - The log's row names every partition in which the open transaction may have records, and maybe more.
//   - No transaction begins before every partition of the one before has its marker.
//   - No producer is given the last epoch, 32767: that is kept for the markers that end the one before.
//   - Every request is answered by its deadline, and at most Settings.MaxWaiting wait.
//
// It must not do I/O and reads no clock.
package txn
