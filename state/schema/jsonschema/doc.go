// Package jsonschema is the schema.Language of JSON Schema. A text that names no draft is draft 7.
//
// A schema can read another's data if it accepts every value that the other accepts. That is not always decidable, so anything
// that cannot be proved, such as a different pattern or condition, counts as incompatible. Like other registries, the package
// assumes that no value matches two branches of a oneOf.
package jsonschema
