// Package node runs the queries of package random on the real binary with default settings, and on a real PostgreSQL. Records arrive
// through the Kafka listener, and statements through the PostgreSQL listener.
//
//	go test -tags integration ./tests/sql/node -args -seeds 5
//
// It is for tests only.
package node
