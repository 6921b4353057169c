// Package queue is the core of one queue on one partition: which records are out, until when, and which are done.
//
// A cursor walks over the records of a Source. What it has passed is done, unless the queue has a note of it:
//
//	cursor ─┬────────────→ Take → held ── Ack ─────────────────────────────→ done
//	        └→ delayed ──→  ↑      ├ ack wait over, Later, Unsent → ready ─┐   ↑
//	                        └──────┼───────────────────────────────────────┘   │
//	                               └ Reject, MaxDeliveries → DeadLetters → Copied
//
// The notes lie in pages, by offset, and each page is a row. Two more rows have the settings and the positions.
//
// Invariants:
//   - A record that is held is not delivered again before its wait is over or its holder has given it back.
//   - The rows of all calls of Changes so far are the whole queue. A queue restored from them may deliver again what was
//     done since, and never leaves out a record.
//   - A record that is given up is done only when its dead letter is written, if the queue has a topic for them.
//   - Whatever can happen without a call happens at NextTick.
//   - Taking and settling a record cost O(log n) of what is out. New, Restore, Update, Resync, Reset and Cut look at all of it.
//
// It must not do I/O and reads no clock. One goroutine at a time uses a Queue.
package queue
