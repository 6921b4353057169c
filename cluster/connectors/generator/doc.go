// Package generator has the connector generator, which generates records for experiments and load tests.
//
// Invariant: except for timestamps, a record depends only on the seed and its number.
//
// The package must not do I/O.
package generator
