// Package jsonscan is the JSON scanner and the string quoting that SQL's formats and Connect's values share.
//
//	text → Scanner → substrings of the text → the caller's own values
//
// Invariants:
//   - The scanner accepts exactly the grammar of RFC 8259. The caller checks UTF-8 and removes a byte order mark.
//   - The scanner allocates only for errors and for strings with escapes.
//   - An error gives a byte position and never quotes the text, which may be a record's value.
//
// The package must not build values or know their types.
package jsonscan
