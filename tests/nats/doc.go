// Package nats tests the NATS door of the built binary: nats.go's own tests of JetStream, unmodified, from the module cache
// (with -suite), and publishers and workers whose members are killed.
//
// Invariants: every test of the suite passes, or stands in testdata/left_out.txt with its reason; every acknowledgement is
// written down before the fault, and a checker that finds nothing wrong has a negative control that it does find.
package nats
