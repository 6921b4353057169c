// Package schemaconvert has the converters that use the schema registry: avro, protobuf and json-schema, in the wire format of
// Confluent's serializers, and an auto converter that reads all three. The Avro and Protobuf libraries do the binary encoding.
//
//	schema of a value → a version that the subject accepts → text → registry → ID, and the encoder for that version
//	ID → registry → text → schema of a value, and its decoder
//
// Invariants:
//   - A schema is registered before its first record. Later records need no call to the registry.
//   - What a language cannot express is stored in connect.* properties, so a schema is read back as it was written.
//   - A schema that is passed on is finite. Values of a recursive schema are passed on without a schema, or on request
//     with one in which the recursive parts are JSON.
//   - The cost of decoding a record is bounded by its size, whatever lengths and counts it declares.
//
// SQL's formats in cluster/statements/schemaformat read the same schemas into nodes of their own. This package needs
// the connect.* properties, so it reads the text of a JSON Schema where SQL reads the compiled schema. Only the
// resolution of Avro's names is alike, and wrapping a shared tree takes about as many lines as resolving the names
// here. Protobuf's descriptors are a shared tree already.
//
// The package must not depend on a connector, or on how a registry is reached.
package schemaconvert
