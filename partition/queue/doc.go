// Package queue is the core of one queue (a JetStream consumer) on one partition. It tracks which records are out (delivered and
// unacknowledged), until when, and which are done.
//
// A cursor walks over the records of a Source. A record that it has passed is done, unless the queue has a note for it:
//
//	cursor ─┬────────────→ Take → held ── Ack ─────────────────────────────→ done
//	        └→ delayed ──→  ↑      ├ ack wait over, Later, Unsent → ready ─┐   ↑
//	                        └──────┼───────────────────────────────────────┘   │
//	                               └ Reject, MaxDeliveries → DeadLetters → Copied
//
// Notes are stored in pages, by offset, and each page is a row. Two more rows hold the settings and the cursor and floor offsets.
//
// A share group (KIP-932) uses Acquire and Acknowledge in place of Take and Settle. They work on ranges, and check the holder.
//
// Invariants:
//   - A held record is not redelivered before its ack wait has expired or its holder has returned it.
//   - The rows from all calls of Changes so far are the whole queue. A queue restored from them may redeliver records that were
//     done since, but never skips a record.
//   - A record that is given up is done only when its dead letter is written, if the queue has a topic for them.
//   - A share group's record that is neither acknowledged, rejected nor dead-lettered is counted in Losses.
//   - A record that retention or a trim deletes before a stored queue is done with it is counted in Missed.
//   - All time-driven changes happen at NextTick.
//   - Taking and settling a record cost O(log n) in the number of records that are out. New, Restore, Update, Resync, Reset and
//     Cut visit all of them.
//
// It must not do I/O and reads no clock. One goroutine at a time uses a Queue.
package queue
