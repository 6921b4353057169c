// Package tempfile keeps what does not fit into memory in temporary files on a node's data volume.
//
// Invariants:
//   - When a file grows, the files of its Space leave at least as much room as they use.
//   - No file outlasts the next start of the node.
//
// It must not be used for anything that is needed after a crash: nothing is synced.
package tempfile
