// Package debezium is the SQL format for change data capture: Debezium's change events, and the plain rows of a connector that
// unwraps them.
//
//	any converter's bytes → plain JSON → the row after the change → the format JSON
//
// Invariant: a change that cannot be applied to a table is an error, never a row or a silent skip.
//
// The package must not depend on a database or on the connector runtime.
package debezium
