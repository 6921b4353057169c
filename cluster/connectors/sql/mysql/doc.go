// Package mysql is MySQL and MariaDB for sql-source and sql-sink.
//
// It must not let a server ask for a file of the member, nor a session cut a value to fit in silence.
package mysql
