// Package positions stores the source offsets of a mirror, whose records do not pass through its task's Read.
//
// Invariant: Store returns nil only when its offsets are durable. The package must not know a node or a client library.
package positions
