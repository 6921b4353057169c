// Package batchtest has streams and tables in memory, for tests that evaluate SQL with package batch.
//
// Invariant: its Scanner applies every hint and reuses its row, so a wrong hint or a retained row changes a result.
//
// It is imported by tests only.
package batchtest
