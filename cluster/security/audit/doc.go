// Package audit is the audit log: authentications, denied requests and administrative changes, as JSON records in the topic
// __audit.
//
//	authenticator, guard → Note → queue → one goroutine → Produce
//
// Invariants:
//   - No request waits for the audit log. An event that finds no room, or cannot be written, is dropped and counted.
//   - No event has a key, a value, a password or a token.
//
// It must not decide anything.
package audit
