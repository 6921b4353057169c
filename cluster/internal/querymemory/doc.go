// Package querymemory charges clients' SQL statements to the node's share of memory for queries.
//
//	gateway: Open → NewContext → engine: FromContext → a Sibling for the statement, its state and its fetch buffers → Release
//
// Invariants:
//   - No wait is longer than Patience, because a statement that waits may hold what others wait for.
//   - A tiny statement, such as CLOSE or TERMINATE, always runs. So a client can always free its memory.
//
// It must not start goroutines, or depend on the SQL engine.
package querymemory
