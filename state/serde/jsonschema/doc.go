// Package jsonschema has the serde for JSON with a JSON Schema in a registry. Without a registry, use serde.JSON.
//
// The invariants are those of package registered. The serde must not write a value that its schema rejects, and an error must not
// contain any part of a value.
package jsonschema
