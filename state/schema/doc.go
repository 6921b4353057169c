// Package schema is all that is decided about schemas: subjects, their versions, ids, references, levels and modes.
//
//	Register, DeleteVersion, SetLevel … → rows → log → Registry.Apply → Version, Schema, Subjects …
//
// The rows are those of the topic _schemas of Confluent's registry, and so are the codes of refusals. What a schema says, and
// whether it reads what another wrote, is asked of a Language: the packages avro, protobuf and jsonschema below.
//
// Invariants:
//   - Only Apply changes what is answered. A decision is made for the rows applied so far, so one is under way at most.
//   - The newest row of each key, in the order of the log, gives the same answers as all rows.
//   - One schema has one id, and no id is given to two, also after it was deleted for good.
//   - No decision takes away a version that another refers to.
//
// It must not do I/O and reads no clock. A Registry is not safe for concurrent use.
package schema
