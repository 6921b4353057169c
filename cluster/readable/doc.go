// Package readable turns the keys and values of records into text for people. The console and `millstream consume --decode` show it.
//
//	key → window, and the key without it ─┐
//	value ────────────────────────────────┴→ registered schema | Connect envelope | JSON | text | integer | hex
//
// A record does not name its encoding, so everything but a schema is recognized by its bytes, and the result says what it was taken for.
//
// Invariants: numbers keep all their digits; bytes that fit no encoding are shown in full, in hex.
//
// It must not link a schema language, or know how a registry is reached.
package readable
