// Package jsonschema is the schema.Language of JSON Schema; a text that names no draft is of draft 7.
//
// A schema reads another's data if it accepts every value that the other does. That cannot always be decided, so what cannot be
// shown counts as a difference: another pattern, another condition. One thing is taken on trust, as other registries do: that
// no value fits two branches of a oneOf.
package jsonschema
