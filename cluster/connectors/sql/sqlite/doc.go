// Package sqlite is the SQLite dialect of sql-source and sql-sink. It needs no cgo.
//
// The package must not open a database outside the connectors' directory, whether a URL, a link or a statement names it.
package sqlite
