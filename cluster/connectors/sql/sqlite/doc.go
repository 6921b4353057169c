// Package sqlite is SQLite for sql-source and sql-sink, without cgo.
//
// It must not open a database outside the folder of connectors, whether a URL, a link or a statement names it.
package sqlite
