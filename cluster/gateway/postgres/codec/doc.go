// Package codec converts values to and from the text and binary formats of PostgreSQL's protocol. A value travels as the type that
// pgcatalog.Describe names for it.
//
// Invariants:
//   - A decoded value is valid for its type, and does not refer to the input.
//   - The text and the binary format of a value decode to the same value. Both round times to milliseconds.
//
// It must not know messages or connections.
package codec
