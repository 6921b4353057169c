// Package generator has the connector generator, which makes up records: for trying things out, and for load.
//
// Invariant: but for times, a record depends on the seed and its number alone.
//
// It must not do I/O.
package generator
