// Package postgresql is PostgreSQL for sql-source and sql-sink. Values travel as text, so every type can be read and written.
//
// It must not let the environment or a file of the member decide anything about a connection.
package postgresql
