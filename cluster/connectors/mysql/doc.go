// Package mysql is the change data capture (CDC) source mysql-cdc. It takes a snapshot of the tables of MySQL or MariaDB, and
// then reads their changes from the binary log. Package capture decides which records are written; this package talks to the
// server.
//
// A log position is the number of preceding transactions, counted by their GTIDs, so it is the same on a replica. Only for MySQL
// without GTIDs is it a file and an offset.
//
// Invariants:
//   - Columns come from the log's metadata for each change (binlog_row_metadata=FULL), so they do not depend on parsing DDL.
//   - A value is the same text from the log as from a view, in the character set of its column.
//   - Nothing is written to the server.
package mysql
