// Package protobuf is the schema.Language of Protocol Buffers. A schema is one file: its text, or its FileDescriptorProto in
// base64, as clients send it that have only generated code. It is stored as text.
//
// A schema cannot read another's data where a message is gone, a field's number has a type that is written otherwise, a field has
// left a oneof, several have come into one, or a required field has come or gone. Names of fields, and enums, do not matter.
package protobuf
