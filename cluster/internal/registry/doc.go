// Package registry stores the schemas of a cluster in the topic _schemas. Every node has a Registry, and there is no leader among
// them.
//
//	Read:  request the log's end offset → apply the rows up to there → respond
//	Write: the same → decide → append the rows if the log still ends there → otherwise retry
//
// Invariants:
//   - A read sees every write that was acknowledged, by any node, before the read began.
//   - A row follows exactly the rows for which it was decided, and a decision is written once at most.
//   - Nothing is written after a record of another registry, except by Adopt: two registries would assign one id twice.
//   - A mirror writes through Write like any other caller, so the rows that lock the registry order it with all others.
//   - It costs nothing until it is used, and has no goroutine of its own.
//
// It must not decide about schemas, which package schema does, nor know the caller.
package registry
