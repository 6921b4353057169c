// Package batch is the operator behind virtual actors. It knows states and messages only as bytes: package actor adds Go types, and
// workers in other languages get its batches over the network.
//
//	mailbox record → duplicate, read, cancelled timer or expiry? → handler → check the limits → state, timers, sends, emits, reply
//
// An inline handler runs within the task's step. Any other runs as a plan.Call, while its messages wait in a queue for each actor.
// Due timers and expiries are sent to the mailbox, so everything that happens to an actor is a record with an offset.
//
// Invariants:
//   - An actor is in at most one batch, and joins the next only when its result is in the stores.
//   - A result is checked as a whole before any of it is applied, so a failed message has no effect under any policy.
//   - A message before the offset of a snapshot is finished, or in the snapshot's rows.
//   - Only actors with unfinished messages take memory, and a blocked one takes none: its messages wait in the store.
//
// It must not do I/O, read a clock or start a goroutine.
package batch
