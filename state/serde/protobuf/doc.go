// Package protobuf has the serde for generated messages of Protobuf with a schema registry. It registers the file of the message, and
// each file that it imports under that file's path. Without a registry there is serde.Proto.
//
// The invariants are those of package registered. It must not link the parser of .proto files.
package protobuf
