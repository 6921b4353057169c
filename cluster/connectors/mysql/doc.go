// Package mysql is the source mysql-cdc: the tables of MySQL or MariaDB, and then each of their changes, from the binary log. Package
// capture decides what becomes a record; this one speaks to the server.
//
// A place in the log is the number of transactions before it, by their GTIDs, which is the same on a replica. Only for MySQL without
// GTIDs it is a file and an offset.
//
// Invariants:
//   - Columns are those that the log tells of with each change (binlog_row_metadata=FULL), so no statement of DDL is parsed.
//   - A value is the same text from the log as from a view, in the character set of its column.
//   - Nothing is written to the server.
package mysql
