// Package repair replaces the damaged entries of a log with copies from other replicas, and sets aside what a recovery gives up.
//
//	damage is found → Service → Pass: read the log → for each damaged entry: Copy of each peer → choose → engine.Store.Repair
//	topic recover   → Examine on every replica's node (a Pass) → meta.Loss → metadata → the survivor: GiveUp; the others: KeepDropped
//
// It needs no leader: two entries with the same index and term are the same entry (Raft's log matching property).
//
// Invariants:
//   - A replacement has the term that the local log has at its index, and a valid checksum.
//   - A replacement brings back no record that compaction or erasure has removed.
//   - Only a recovery gives up an entry, and only after its bytes are durable in the folder set-aside.
//   - A replica that a recovery has dropped stays in the log store until its copy in that folder is durable.
//
// It stores no format of its own in a log, so it also works while an upgrade is held open. Losses then wait in the LossFile.
// It never deletes or replaces a file that it has set aside.
package repair
