// Package sql has the connectors sql-source, which polls tables for new rows, and sql-sink, which applies the records of topics
// to tables. The drivers are in subpackages, so a program links only those that it names:
//
//	sql.Source(postgresql.Dialect(), sqlite.Dialect())
//
// Invariants:
//   - Names are quoted and values are parameters. The setting query is the only user input that a database executes as SQL.
//   - A driver never sees the URL, only the Address that is parsed from it.
//   - The sink writes rows and offsets in one transaction, and writes nothing after a record that it rejects.
//
// The package must not import a driver.
package sql
