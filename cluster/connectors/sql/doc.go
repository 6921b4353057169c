// Package sql has the connectors sql-source, which asks tables for new rows, and sql-sink, which keeps tables as topics say. The
// drivers are in the packages below, so a program links those that it names:
//
//	sql.Source(postgresql.Dialect(), sqlite.Dialect())
//
// Invariants:
//   - Names are quoted and values are parameters. The setting query is the only text of a user that a database reads as SQL.
//   - A driver never sees the URL, only the Address that is made of it.
//   - The sink writes rows and offsets in one transaction, and writes nothing behind a record that it refuses.
//
// It must not import a driver.
package sql
