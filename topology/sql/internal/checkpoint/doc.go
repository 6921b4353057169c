// Package checkpoint ends a computation of SQL from within, as PostgreSQL's CHECK_FOR_INTERRUPTS does.
//
//	entry point: defer Recover(&err) → … → long loop: Check.Poll() → the stack unwinds → the entry point returns the cause
//
// An expression has no error result, and any value that it returned could be stored or sent. So Poll panics, with a type that only
// Recover knows.
//
// Invariant: code that is given a Check runs below a Recover, and its state is not used after an interruption.
//
// Tasks also makes the steps of a query run one at a time while its rows are large.
//
// The package must not depend on rows, plans or tasks.
package checkpoint
