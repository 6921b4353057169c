// Package sql compiles SQL statements to topologies through the typed DSL. So state stores, restarts, metrics and diagrams work
// as for any topology.
//
//	tree → bind (names, types) → sources → joins → WHERE → GROUP BY → HAVING → SELECT → key → sink
//
// A query is bound twice. The first pass finds the columns and aggregates that it uses. The second builds closures over rows that
// have only those.
//
// Invariants:
//   - The same statement, at the same revision and over the same sources, yields the same state stores and repartition topics
//     with the same bytes in every build. This matters because statements are stored as text.
//   - Plan.State describes everything that the meaning of those bytes depends on.
//   - Keys within a topology have one encoding for each type, whatever the formats of its topics.
//
// The package must not do I/O, or know where sources are stored or who may read them.
package sql
