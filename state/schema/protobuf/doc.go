// Package protobuf is the schema.Language of Protocol Buffers. A schema is one file: its text, or its FileDescriptorProto in
// base64, which clients send that have only generated code. It is stored as text.
//
// A schema cannot read another's data if a message was removed, a field number has a type with another encoding, a field has left
// a oneof, several fields have joined one, or a required field was added or removed. Field names and enums do not matter.
package protobuf
