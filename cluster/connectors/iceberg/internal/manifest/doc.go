// Package manifest encodes and decodes the Avro files between a snapshot and its data: the manifest list, and the manifests that it
// names.
//
// Invariant: an entry that was decoded has its snapshot ID and sequence numbers, also if its file left them to be inherited. So it keeps
// its meaning in another manifest.
//
// It must not do I/O.
package manifest
