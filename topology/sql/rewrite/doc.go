// Package rewrite turns the binder's plans into those that the backends run well.
//
//	ORDER BY with LIMIT → push filters down → subqueries to joins → push again → join keys and time bounds → share → prune columns
//
// There is no cost model: joins run in the order written.
//
// Invariants:
//   - A rewritten plan has the same rows and the same columns. As in PostgreSQL, a condition may be evaluated for rows that a later
//     join drops, and an unused column is not computed.
//   - A volatile expression is neither repeated nor moved to other rows.
//   - A node that several others read stays one node, so the work does not depend on the size of the plan as a tree.
//   - The given plan is not changed.
//
// The package must not do I/O, and its result must not depend on the clock or on the values of parameters.
package rewrite
