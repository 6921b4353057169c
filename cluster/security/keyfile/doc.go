// Package keyfile reads the small files that hold a node's certificates, keys and secrets. It treats them all alike, whichever
// editor or shell wrote them.
//
// Invariants:
//   - Reading waits for the disk alone, never for a writer, and takes bounded memory.
//   - No error contains any of the content.
//
// It must not know what a file means.
package keyfile
