// Package registered is the common part of the serdes with a schema registry: the sibling packages avro, protobuf and jsonschema.
// They use the wire format of Confluent's serializers:
//
//	0, the schema ID in four bytes, the payload
//
// Invariants:
//   - A serde calls its registry once for each subject that it writes, and once for each ID that it reads. That call blocks;
//     later records take no lock.
//   - An error shows whether the record is at fault. If it is not, the error wraps serde.ErrUnavailable or serde.ErrUnusable.
//   - A registry's error is not cached, since an ID that is unknown now may be assigned in a moment.
//
// The package must not depend on a schema language, or on how a registry is reached.
package registered
