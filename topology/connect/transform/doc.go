// Package transform changes single records on their way through a connector: Kafka Connect's transforms and predicates under the
// names and settings that they have there, Debezium's for changes, and a few of our own.
//
//	settings → NewChain → Chain.Apply(record) → predicate? → step → predicate? → step …
//
// Invariants:
//   - A chain is a pure function of its settings and the record, so it runs as well in a topology and in a test.
//   - No step changes a tree, a schema or a slice of headers that it was given.
//   - A null key or value passes a step that works on its fields.
//   - A schema that a step has made is made once for the address of the schema that came in, so that caches behind it hold.
//   - No error shows a record's data.
//
// It must not do I/O nor read a clock.
package transform
