// Package schemaformat is SQL's formats with a schema registry: AVRO, PROTOBUF and JSON_SR, in the bytes of Confluent's serializers.
//
//	text of a schema → nodes → with the columns: closures that read or write rows, with no value in between
//
// Invariants:
//   - A reader asks the registry once for each id, and a writer before its first record. After that nobody is asked.
//   - Fields and columns meet by name: exactly, or else in any case. A column that a schema lacks is read as NULL.
//   - What a record costs is bounded by its size, whatever lengths and counts it claims.
//   - A subject whose newest schema is somebody else's is written with that schema, if the columns fit it.
//
// It must not know statements, nor how a registry is reached.
package schemaformat
