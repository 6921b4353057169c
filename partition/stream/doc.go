// Package stream is the core of one partition as a JetStream stream: its index, its conditional publishes, and its queues.
//
//	Load → rows ─→ index ←─ Fetch ←─ log ←─ Append ←─ draft ←─ line ←─ Publish
//	         ↑       │ added, removed         └→ Appended → Published
//	       Save ←─ queues ←─ Take, Settle, … which wait in their order until the index has what was stable at their arrival
//	         └→ Saved → responses that promise durability; Trim
//
// A publish without conditions is appended at once, after those in flight. A publish with a message id waits for the index, and
// is checked against the index and the ids in flight. A publish with conditions is decided on an index that has the whole log,
// and its append is guarded: the log rejects it if the log end has moved, and it is then decided again. Publishes that arrive
// meanwhile are decided together, and share the next append. Subject delete markers take the same path: the core proposes one for
// each record that has lapsed in the index. So do atomic batches (coupling.go), counters (counters.go) and schedules (schedules.go).
//
// A stream with a mirror or sources pulls their records (sourcing.go) with a Tail of each origin (tail.go).
//
// A share group's worker sends Reserve, reads the log, and sends Acquire with the bounds of the batches that it found. Its queue needs
// no index, and the index is built only when another request or queue needs it; see unindexed.go.
//
// Invariants:
//   - A verdict that depends on uncommitted records is returned only once they are committed.
//   - No message id is checked while an append may have stored it unnoticed. At the start of an incarnation, and after an append
//     without a response, appends with ids are guarded until the log has reported its end.
//   - A marker is appended only to a log in which its subject has nothing but the lapsed record.
//   - An atomic batch is in one append, or in none.
//   - A schedule's message is decided only on an index that has every earlier one.
//   - A source's record is decided only on an index that has every earlier copy.
//   - A request that promises durability completes only with a save that began after it, and that was not fenced.
//   - An acknowledgement and the removal that it causes are in one save, and the log start moves only past saved removals.
//   - An unused queue has no timer except for its deletion, and soon adds no cost per record.
//
// It must do no I/O except through the index's cache, reads no clock, and keeps no records for readers: it responds with offsets.
package stream
