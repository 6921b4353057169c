// Package jsonschema has the serde for JSON with a JSON Schema in a registry. Without a registry there is serde.JSON.
//
// The invariants are those of package registered. It must not write what its schema does not allow, nor put a part of a value into
// an error.
package jsonschema
