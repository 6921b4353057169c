// Package producer owns what a partition knows of its idempotent producers: the epoch and the last five
// batches of each, so that a retry is recognised and a gap refused; and of their transactions: which are open, from
// where, and which were aborted.
//
//	Append → Check(applied + pending) → Pend (the leader, at gathering) → commit → Apply (every replica)
//	Fence  → CheckFence               → PendFence                       → commit → ApplyFence
//	Mark   → CheckMarker              → Pend                            → commit → Apply → Stable, Aborts
//
// Invariants: Check sees applied and pending batches as one; Drop forgets exactly what was not applied; a
// producer expires by append times in the log, never by a clock of its own, and never at all once it is
// fenced or while its transaction is open; a transaction has one epoch; Stable never goes back; a snapshot holds
// applied batches, markers and fences only.
//
// It must not know raft, requests, or a clock.
package producer
