// Package avro has the serde for Avro with a schema registry. It writes with its own schema, and reads data of any schema that
// Avro can resolve to it. Types and struct tags are those of github.com/twmb/avro.
//
// The invariants are those of package registered. An error must not contain any part of a value.
package avro
