// Package schemajson converts between JSON and the keys and values that have a schema in the registry: Avro, Protobuf and JSON Schema.
//
//	schema id and payload → the decoder of `millstream consume --decode` → JSON
//	JSON → SQL's writer for the subject's latest schema → payload → decoded again, and compared with the JSON
//
// In the JSON a decimal is a number with all its digits, dates and times are ISO text, and bytes are base64, with a list of their places.
//
// Invariants: encoding never drops or rounds anything; an error wraps serde.ErrUnavailable or serde.ErrUnusable unless the value is to
// blame.
//
// It must not link a schema language, or know how a registry is reached.
package schemajson
