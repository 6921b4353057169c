// Package mysql is the MySQL and MariaDB dialect of sql-source and sql-sink.
//
// The package must not let a server request a file from the node, or let a session silently truncate a value.
package mysql
