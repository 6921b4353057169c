// Package transient runs push and pull queries, which live only as long as their client: SELECT and PRINT. Each is a session on
// its caller's goroutine.
//
//	SELECT … EMIT, PRINT → topology → solo.Run → Rows
//	any other SELECT     → batch.Run, over state stores or package scan → Rows
//
// Invariants:
//   - Records are read with the principal's ACLs, and state stores only after checking its Read permission on the table's topic.
//   - A push query sees all records written after Rows.Begin.
//   - While its client accepts rows, a session ends within a second of its cause: the context, End, Close, a limit, a deleted
//     topic, or a revoked permission or credential. A session blocked in a method of Rows ends when that method returns.
//   - What a session holds is charged to the account of its context's lease (see querymemory), until it ends.
//   - A failure in a session, even a panic, affects only that session.
//
// It must not write to the cluster, start goroutines, or depend on a gateway.
package transient
