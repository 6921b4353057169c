// Package connectors is the Go client of a node's connector routes: Kafka Connect's REST API, with some additions.
//
// Invariants:
//   - An error response is an *Error. Any other error means that no complete response arrived.
//   - A request is sent once. The next address is tried only if no connection could be made.
//   - Credentials are sent only to the given addresses, and never follow a redirect.
//
// The package must not depend on a plugin or the engine, so that it links neither.
package connectors
