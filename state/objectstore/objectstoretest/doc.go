// Package objectstoretest has an object store in memory with injectable faults, and the contract test that every store passes.
//
// Only tests and benchmarks may import it.
package objectstoretest
