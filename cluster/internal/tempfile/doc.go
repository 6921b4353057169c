// Package tempfile keeps what does not fit into memory in temporary files on a node's data volume.
//
// Invariants:
//   - The files of a Space leave at least as much room as they use, so they are never the reason why the node refuses writes.
//   - No file outlasts the next start of the node.
//
// It must not be used for anything that is needed after a crash: nothing is synced.
package tempfile
