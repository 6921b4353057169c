// Package transient runs queries that live as long as their client: SELECT and PRINT. Each is a session, on the goroutine that asks.
//
//	SELECT … EMIT, PRINT      → topology → solo.Run, without an end → Rows
//	SELECT of a kept table    → the stores of the query that keeps it → Rows
//	any other SELECT          → topology → solo.Run, to the end of now → (the last row of each key) → Rows
//
// Invariants:
//   - Records are read through the guarded port as who asks, and stores only after the right to read their table's topic was checked.
//   - What is written after Rows.Begin is seen by a push query.
//   - A session whose client takes rows ends within a second of its cause: the context, End, Close, a limit, a topic that is deleted,
//     a right or a login that is lost. One that waits in a method of Rows ends when that returns.
//   - What goes wrong in a session, a panic too, costs that session alone.
//
// It must not write to the cluster, start goroutines, or know a door.
package transient
