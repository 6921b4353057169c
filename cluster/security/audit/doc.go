// Package audit keeps who has logged in, what was refused and what was changed, as JSON records in the topic __audit.
//
//	logins, guard → Note → queue → one goroutine → Produce
//
// Invariants:
//   - Nobody waits for the audit. What finds no room, or cannot be written, is dropped and counted.
//   - No event has a key, a value, a password or a token.
//
// It must not decide anything.
package audit
