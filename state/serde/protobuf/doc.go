// Package protobuf has the serde for generated Protobuf messages with a schema registry. It registers the message's file, and
// each imported file under that file's path. Without a registry, use serde.Proto.
//
// The invariants are those of package registered. The package must not link the parser of .proto files.
package protobuf
