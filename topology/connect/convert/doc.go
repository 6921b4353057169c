// Package convert has the converters that need no registry: json, string, bytes, those of numbers, and auto, which looks at the bytes.
//
// Invariants:
//   - Under the names of Kafka's classes they write what those write, and read it.
//   - An error says which setting fits. It may show the first bytes of a record, since it goes where the record goes.
//   - What a converter remembers of schemas is bounded.
//
// It must not know a registry.
package convert
