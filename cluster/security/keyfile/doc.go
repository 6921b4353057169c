// Package keyfile reads the small files in which a member finds certificates, keys and secrets, so that all of them are taken
// alike, whichever editor or shell wrote them.
//
// Invariants:
//   - Reading waits for the disk alone, never for a writer, and takes bounded memory.
//   - No error has a part of the content.
//
// It must not know what a file means.
package keyfile
