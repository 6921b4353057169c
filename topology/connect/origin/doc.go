// Package origin makes a source exactly-once without transactions. It owns the header that holds a record's source offset, and
// the rows of the source offsets topic.
//
//	rows → Book → Recovery (what earlier attempts wrote after their rows) → Written: skip duplicates
//	                                                                      → Ledger → rows
//
// Invariants:
//   - Every record that a task attempt has written after the committed offset of its source partition (Where) lies in a span that
//     is stored in a row.
//   - This holds after any prefix of a list of rows, so a list may be written in several batches.
//   - A span of an earlier attempt is kept until the committed offsets have passed all its records, whichever task reads each
//     source partition by then.
//
// The package does no I/O, reads no clock, and must not depend on a node. docs/design/connect-positions.md describes the stored
// formats.
package origin
