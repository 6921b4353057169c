// Package cell has the values of a table's rows: their compact encoding in buffers, their bounds in manifests, and the transforms that
// give their partitions.
//
// Invariant: a value has the same representation after its column was widened, and a row that lacks later columns has nulls there. So a
// buffered row stays valid while its table's schema evolves.
//
// It must not do I/O.
package cell
