// Package template writes times and numbers, and reads times, by the templates of PostgreSQL's to_char and to_timestamp. Names are
// English, and separators those of the locale C.
//
// Invariant: a compiled template is immutable, and a pattern that is not supported is an error rather than literal text.
package template
