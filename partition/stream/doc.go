// Package stream is the core of one partition as a stream: its index, the publishes that depend on it, and its queues.
//
//	Load → rows ─→ index ←─ Fetch ←─ log ←─ Append ←─ draft ←─ line ←─ Publish
//	         ↑       │ added, removed         └→ Appended → Published
//	       Save ←─ queues ←─ Take, Settle, … which wait in their order until the index has what was stable at their arrival
//	         └→ Saved → answers that promise durability; Trim
//
// A publish without conditions is appended at once, behind those that are under way. One with a message id waits for the
// index, and is checked against that and the ids that are on their way. One with conditions is decided on an index that has the
// whole log, and its append is guarded: the log refuses it unless it still ends there, and it is decided again. All that arrive
// meanwhile are decided together, and share the next append. Subject delete markers go that way too: the core proposes one for each
// record that has lapsed in the index.
//
// Invariants:
//   - A verdict that rests on records which are not committed is given only when they are.
//   - No message id is checked while an append may have stored it unseen: at the start of a life, and after an append without an
//     answer, ids are guarded until the log has told where it ends.
//   - A marker is appended only right behind a log in which its subject has nothing but the lapsed record.
//   - What promises durability is answered only by a save that began behind it, and that the rows' fence has let pass.
//   - An acknowledgement and the removal that follows from it are in one save, and the log start moves only behind what is saved.
//   - A queue that nobody uses has no timer but that of its deletion, and costs a record nothing for long.
//
// It must not do I/O but through the index's cache, reads no clock, and keeps no record for a reader: it answers with offsets.
package stream
