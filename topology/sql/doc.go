// Package sql makes topologies of statements, by calls of the typed DSL. So state, restarts, metrics and diagrams are those of any
// topology.
//
//	tree → bind (names, types) → sources → joins → WHERE → GROUP BY → HAVING → SELECT → key → sink
//
// A query is bound twice. The first time finds out which columns and aggregates it uses; the second makes closures over rows that have
// only those.
//
// Invariants:
//   - The same statement of the same revision over the same sources gives the same stores and repartition topics, with the same
//     bytes in them, in every build: statements are stored as text.
//   - Plan.State names all that those bytes mean.
//   - Keys within a topology have one encoding for each type, whatever the formats of its topics.
//
// It must not do I/O, nor know where sources are stored or who may read them.
package sql
