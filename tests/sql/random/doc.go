// Package random generates seeded SQL queries, and changes of the tables and streams that they read.
//
// Its tests compare three results of each query: the materialized view in the topology test driver, the batch evaluator, and with
// the build tag integration a real PostgreSQL. tests/sql/node compares them on a real node.
//
//	go test -tags integration ./tests/sql/random -run Agree -args -seeds 100
//
// Invariants:
//   - A seed determines the queries and the changes.
//   - A query has one correct result and never fails: each order that matters is total, and sums of DOUBLEs are exact.
//
// It is for tests only, and must not import package cluster.
package random
