// Package history tells connectors whether an offset still names the record that it once named.
//
// A restore or a recovery forks a partition: the offsets before the fork keep their records, and later ones are used again. Each fork
// leaves a gap in the leader epochs, where Log finds it. A Branch names what follows the fork, and travels to sinks in the identifier
// of a connect.Bookkeeper.
//
//	original   0 ──── 100 ──── 200      the target remembers 200
//	restored           └─────────── 250  Branch{Start: 100}: of those 200, only 100 count
//
// Invariant: two branches never share an offset that has different records in them. In doubt they share less, which repeats records.
// The package does no I/O.
package history
