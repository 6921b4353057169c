// Package postgresql is the PostgreSQL dialect of sql-source and sql-sink. Values are sent as text, so every type can be read and
// written.
//
// The package must not let the node's environment or files affect a connection.
package postgresql
