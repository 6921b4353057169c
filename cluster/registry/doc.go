// Package registry keeps the schemas of a cluster in the topic _schemas. Every member has one, and none of them leads.
//
//	Read:  ask for the end of the log → apply the rows up to there → answer
//	Write: the same → decide → append the rows if the log still ends there → else begin again
//
// Invariants:
//   - An answer knows of every write that was answered before the question was asked, at whichever member.
//   - A row follows exactly the rows for which it was decided, and a decision is written once at most.
//   - Nothing is written behind a record of another writer, but by Adopt: two registries would give one id twice.
//   - It costs nothing until it is asked, and has no goroutine of its own.
//
// It must not decide about schemas, which package schema does, nor know who asks.
package registry
