// Package copyformat reads and writes the data of PostgreSQL's COPY, in the formats text, csv and binary.
//
//	options of the statement → Format → Writer: row → bytes
//	                                  → Reader: bytes → line → fields → codec → row
//
// Invariants:
//   - A Writer's bytes are those of PostgreSQL 15. A Reader gives the rows that PostgreSQL would load, or an error.
//   - A Reader never drops data: where PostgreSQL would, as after an end marker, it fails.
//   - A Reader's memory depends on the longest line, not on the size of the data, and it asks before it takes more.
//
// It must not know messages, connections or tables.
package copyformat
