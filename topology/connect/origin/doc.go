// Package origin decides how a source writes each change once, without transactions. It owns the header that says where a record is from,
// and the rows of the topic of positions.
//
//	rows → Book → Recovery (what former lives have written behind their rows) → Written: leave it out
//	                                                                          → Ledger → rows
//
// Invariants:
//   - Each record that a life has written behind the position of its Where lies in a span that a row has.
//   - That holds after any first part of a list of rows, so a list may be written in several batches.
//   - A span of a former life stays until the positions have passed all that is in it, whichever task reads which Where by then.
//
// It does no I/O, reads no clock, and must not know a member. docs/design/connect-positions.md has the stored forms.
package origin
