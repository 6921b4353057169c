// Package ksql is the Go client of a node's SQL routes, and defines their JSON types: those of ksqlDB, with additional fields.
//
// Invariants:
//   - An error response is an *Error. Any other error means that no complete response arrived.
//   - A statement is sent once. The next address is tried only if no connection could be made.
//   - Credentials are sent only to the given addresses, and never follow a redirect.
//
// The package must not parse statements, so that it links no parser.
package ksql
