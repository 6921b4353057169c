// Package transform implements single message transforms (SMTs, KIP-66) and their predicates (KIP-585). It has those of Kafka
// Connect with the same names and settings, Debezium's for change events, and a few of its own.
//
//	settings → NewChain → Chain.Apply(record) → predicate? → step → predicate? → step …
//
// Invariants:
//   - A chain's result is a pure function of its settings and the record, so it also runs in a topology or a test.
//   - No step modifies a tree, a schema or a slice of headers that it was given.
//   - A null key or value passes unchanged through a step that works on fields.
//   - A step builds its output schema once for each address of an input schema, so that downstream caches keep hitting.
//   - No error shows a record's data.
//
// The package must not do I/O or read a clock.
package transform
