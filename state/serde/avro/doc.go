// Package avro has the serde for Avro with a schema registry. It writes with its own schema, and reads what any schema wrote that
// Avro can resolve to it. Types and the tags of structs are those of github.com/twmb/avro.
//
// The invariants are those of package registered. It must not put a part of a value into an error.
package avro
