// Package connectors is the Go client of a member's routes for connectors, which are Kafka Connect's with some more.
//
// Invariants:
//   - A refusal is an *Error. Any other error says that there was no whole answer.
//   - A request is sent once. Another address is tried only where no connection was made.
//   - A login goes to the addresses that were given, and follows no redirection.
//
// It must not know a plugin or the engine, so it links neither.
package connectors
