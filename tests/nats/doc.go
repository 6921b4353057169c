// Package nats tests the NATS listener of the built binary: nats.go's own tests of JetStream, unmodified, from the module cache
// (with -suite), and publishers and workers whose nodes are killed.
//
// Invariants: every test of the suite passes, or is listed in testdata/left_out.txt with its reason; every acknowledgement is
// recorded before the fault, and every checker has a negative control.
package nats
