// Package postgres is the change data capture (CDC) source postgres-cdc. It takes a snapshot of PostgreSQL's tables, and then
// reads their changes by logical replication with pgoutput. Package capture decides which records are written; this package talks
// to the server.
//
// A log position is the LSN of a transaction's commit, never of a change, because only commits are sent in LSN order.
//
// Invariants:
//   - The replication slot is confirmed up to what is acknowledged, and no further. A slot that is ahead of that, missing or
//     invalid is fatal.
//   - No table is added to a publication unless its updates and deletions keep working.
//   - Only a publication that the connector has created is changed or dropped.
package postgres
