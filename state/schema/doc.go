// Package schema is the pure core of the schema registry: subjects, versions, schema IDs, references, compatibility levels and
// modes.
//
//	Register, DeleteVersion, SetLevel … → rows → log → Registry.Apply → Version, Schema, Subjects …
//
// The rows are those of the topic _schemas of Confluent's registry, and so are the error codes. Parsing and compatibility checks
// are delegated to a Language: the subpackages avro, protobuf and jsonschema.
//
// Invariants:
//   - Only Apply changes the results of queries. A decision is based on the rows applied so far, so at most one may be in flight.
//   - The newest row of each key, in log order, gives the same results as all rows, so the log can be compacted.
//   - One schema has one ID. An ID is never reused, even after a permanent delete.
//   - No decision removes a version that another version references.
//   - While a mirror copies another registry into this one, no decision but Copy assigns an ID or changes a version.
//
// The package must not do I/O or read a clock. A Registry is not safe for concurrent use.
package schema
