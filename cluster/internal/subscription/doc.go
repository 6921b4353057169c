// Package subscription keeps memberships of groups on behalf of clients: one actor each, around the core in member,
// over the port of the broker. The in-process client and the gRPC door use it alike.
//
//	Commit, Release, Seek, … ─▶ mailbox ─▶ member.Step ─▶ broker (asynchronous) ─▶ mailbox
//	                                            └─▶ outbox ─▶ Receive
//
// A Host lets them live in the member's actor system. What an actor tells its client goes through the outbox, whole
// answers of the broker as they are: no message a record, and nobody waits for anybody.
//
// Invariants:
//   - Only the actor steps the core, and only it adds to the outbox.
//   - What waits in the outbox is bounded: records by the credit and one batch, events by their number.
//   - Buffers that were fetched are given back once, whether the client took the records or not, and also where the
//     membership ended before their answer came.
//   - A membership whose user may no longer read its group, or one of its topics, leaves the group and ends with that refusal.
//   - Every Commit is answered once, whatever ends the membership: its client, its group, its host or a crash.
//
// It must not know of a wire, and has neither goroutines nor locks.
package subscription
