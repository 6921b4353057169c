// Package postgres is the source postgres-cdc: the tables of PostgreSQL, and then each of their changes, by logical replication with
// pgoutput. Package capture decides what becomes a record; this one speaks to the server.
//
// A place in the log is the position of a transaction's commit, never that of a change: only commits are sent in their order.
//
// Invariants:
//   - The slot is confirmed up to what is acknowledged, and no further. A slot that is further, gone or invalid is fatal.
//   - No table is added to a publication unless its updates and deletions keep working.
//   - Only a publication that the connector has made is changed or dropped.
package postgres
