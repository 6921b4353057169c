// Package iceberg has the connector iceberg-sink, which keeps topics, captured tables and views as tables of Apache Iceberg.
//
//	record → its tables (route.go) → an edit (edit.go) → columns (evolve.go) → a key (key.go) → buffer → commit
//
// Invariants:
//   - A table has each record once: its offsets are committed with its rows, and records below them are skipped.
//   - A record is buffered whole or not at all, so a Write that has rejected one may be repeated.
//   - A table that has lost what the sink has committed stops the task. A row that differs from its source has a stored warning.
//
// docs/design/iceberg.md has the reasons and the stored formats.
package iceberg
