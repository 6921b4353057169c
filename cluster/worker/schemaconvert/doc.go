// Package schemaconvert is the converters with a schema registry: avro, protobuf and json-schema, in the bytes of Confluent's
// serializers, and an auto that reads them.
//
//	schema of a value → what the subject can take → text → registry → id, and the tree as that schema has it
//	id → registry → text → schema of a value, and what decodes it
//
// Invariants:
//   - A schema is registered before its first record. After that nobody is asked.
//   - What a language has no word for stands in connect.* properties, so a schema comes back as it was written.
//   - A schema that is handed on is finite. Values of one that holds itself come without a schema.
//   - What a record costs is bounded by its size, whatever lengths and counts it claims.
//
// It must not know a connector, nor how a registry is reached.
package schemaconvert
