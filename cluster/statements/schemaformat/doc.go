// Package schemaformat has SQL's formats that use the schema registry: AVRO, PROTOBUF and JSON_SR, in the wire format of
// Confluent's serializers.
//
//	text of a schema → nodes → with the columns: closures that read or write rows, without intermediate values
//
// Invariants:
//   - A reader calls the registry once for each ID, and a writer before its first record. Later records need no call.
//   - Fields match columns by name: exactly, or else case-insensitively. A column that a schema lacks is read as NULL.
//   - The cost of decoding a record is bounded by its size, whatever lengths and counts it declares.
//   - If a subject's latest schema is another producer's and the columns fit it, records are written with that schema.
//
// The converters in cluster/worker/schemaconvert read the same schemas into nodes of their own, because the two need
// different facts. A node here holds a SQL type with its codec, and has every union and recursion. Only the resolution
// of Avro's names is alike, and translating a shared tree into these nodes takes about as many lines as resolving the
// names here. Protobuf's descriptors are a shared tree already.
//
// The package must not depend on statements, or on how a registry is reached.
package schemaformat
