// Package typed is what converters with a schema share: the scalars of a tree as a schema wants them, and schemas and values in the
// JSON of Kafka's JsonConverter.
//
// Invariants:
//   - A tree that does not fit its schema is an error that names the field, never a panic and never another value.
//   - No error shows a value.
//
// It must not know a registry, nor the settings of a converter.
package typed
