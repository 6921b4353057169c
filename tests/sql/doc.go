// Package sql tests streaming SQL from the outside.
//
// The files batch_*_test.go compare each construct with a batch evaluator: a compiled plan runs in the test driver, on random
// JSON in several partitions, out of order within the grace period and with crashes, and plain Go computes the same from all of
// the input at once.
//
//	go test ./tests/sql -run Batch -args -seeds 200
//
// Invariant: the evaluator shares no code with the planner, the expressions or the formats.
//
// The packages random and node compare materialized views with PostgreSQL.
//
// It is for tests only.
package sql
