// Package registered is what the serdes with a schema registry share: avro, protobuf and jsonschema beside it. Their bytes are those
// of Confluent's serializers.
//
//	0, the id of the schema in four bytes, the payload
//
// Invariants:
//   - A serde asks its registry once for each subject that it writes, and once for each id that it reads. That call blocks; all later
//     ones take no lock.
//   - An error says whether the record is at fault: if not, it has serde.ErrUnavailable or serde.ErrUnusable in its chain.
//   - A refusal is not remembered: an id that is unknown now may be given in a moment.
//
// It must not know a language of schemas, nor how a registry is reached.
package registered
