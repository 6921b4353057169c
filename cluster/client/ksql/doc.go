// Package ksql is the Go client of a member's SQL routes, and has the JSON that they speak: ksqlDB's, with some fields more.
//
// Invariants:
//   - A refusal is an *Error. Any other error says that there was no whole answer.
//   - A statement is sent once. Another address is tried only where no connection was made.
//   - A login goes to the addresses that were given, and follows no redirection.
//
// It must not read a statement, so it links no parser.
package ksql
