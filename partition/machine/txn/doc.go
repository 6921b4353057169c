// Package txn holds the logic of the transaction coordinator (KIP-98, KIP-890). Machine is the state machine of the partitions of
// __transaction_state: one Row for each transactional id, as a fold over committed batches. Coordinator is the core for one id:
// it decides which producer owns the id, which partitions its transaction writes to, and how the transaction ends.
//
//	Init, Add, End, Abort → Coordinator.Step → Append → log → Machine.Apply
//	                                  Reply, Mark ← Step ← Appended
//
// A transaction passes through these states. It is decided when the log has its Prepare row; markers only inform the partitions.
//
//	Empty → Ongoing → PrepareCommit | PrepareAbort → (markers) → CompleteCommit | CompleteAbort → Ongoing …
//
// A row's key is Kafka's TransactionLogKey version 0, its value TransactionLogValue version 1. What Kafka does not store is in
// tagged fields of our own, which its readers skip.
//
// Invariants:
//   - A row is the whole state, and at most one is in flight. Changes made meanwhile go into the next row, and a write with an
//     unknown outcome is repeated.
//   - No marker is requested, and no request except Describe gets a response, before the log has the row on which it depends.
//   - A deposed coordinator may not know that it is deposed. So it responds only with facts that stay true (a partition of this
//     epoch is known, an epoch is over), or that a write after the request has confirmed.
//   - The log's row names every partition in which the open transaction may have records, and maybe more.
//   - No transaction begins before every partition of the previous transaction has its marker.
//   - No producer gets the last epoch, 32767: it is reserved for the markers that end the previous epoch.
//   - Every request gets a response by its deadline, and at most Settings.MaxWaiting wait.
//
// It must not do I/O and reads no clock.
package txn
