// Package pgtext writes and reads values in PostgreSQL's text forms, for casts and for the wire protocol. The settings are
// DateStyle ISO, IntervalStyle postgres and bytea_output hex. A STRUCT or MAP has the form of a jsonb. A nil zone is UTC.
//
// Invariants:
//   - Parse returns the value that Append has written, except for anonymous records, which PostgreSQL cannot read either.
//   - An error never quotes the text, which may come from a record.
package pgtext
