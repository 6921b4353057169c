// Package postgres serves version 3.0 of PostgreSQL's protocol in front of the SQL engine.
//
//	accept → startup (TLS, authentication) → message → statement → portal → statements.Engine → cursor → codec → one write
//
// A connection is one goroutine, which also runs its queries. Only a query that the client reads in portions becomes a coroutine.
//
// Invariants:
//   - Every statement reaches the engine with the connection's principal. The engine checks ACLs and writes the audit log.
//   - A write takes effect at once. No response suggests that one was undone.
//   - No transaction waits for a client: the data of a COPY FROM is received in full before its first row is written.
//   - A query ends when its client cancels it or disconnects, and a connection when its credentials are no longer valid.
//   - What a connection holds is charged to the node's memory, and a client that stops sending or reading is cut off.
//   - Messages, prepared statements, portals and savepoints are bounded. A panic ends only its connection.
//
// It must not answer a query by its text, or log a statement, which may contain secrets.
package postgres
