// Package legacy is planner 1, the SQL planner of release 0.2.0. It is frozen: it compiles the statements that were stored for it,
// and those of sql.Compile. New features belong in the relational planner; see package rel.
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
package legacy
