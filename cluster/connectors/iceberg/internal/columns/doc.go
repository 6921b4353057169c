// Package columns maps the values of connectors to the columns of a table: it derives and evolves the columns, and encodes rows for them.
//
// Invariants:
//   - Evolving keeps the position of every field, and adds new ones at the end of their struct.
//   - A value is encoded exactly, or is reported as a Loss, or is an error. No error shows a value.
//
// It must not do I/O, or know about keys and files.
package columns
