// Package sql is the public API for SQL sources and user-defined functions, and compiles ksqlDB statements to topologies.
//
// Compile uses the planner of release 0.2.0, so the same statement yields the same state stores in every build. A node plans new
// statements with the relational planner, which is reached through cluster.Member.SQL.
//
// The package only forwards, and must not hold logic of its own.
package sql
