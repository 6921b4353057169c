// Package rewrite turns the binder's plans into those that the backends run well.
//
//	ORDER BY with LIMIT → push filters down → subqueries to joins → push again → join keys and time bounds → share → prune columns
//
// There is no cost model: joins run in the order written.
//
// rewrite.go runs the rules, and each other file begins with its own. Their examples read the streams s and u and the
// table t, whose key is a. Each has the INT columns a and c, the BIGINT b and the TIMESTAMP at. Plans are written much
// as EXPLAIN prints them, an operator above its inputs, and leave out projections that only pick columns.
//
// Words:
//   - A condition is one operand of the ANDs of a Filter or a join. Lists of conditions mean their conjunction.
//   - A volatile expression, such as random() or a user-defined function, may give two results for one row. A stable
//     one has one value for a row during the whole query. In a dataflow, now() and subqueries are not stable, although
//     not volatile.
//   - An outer join preserves the unmatched rows of a side, and pads the other side's columns with NULL.
//   - An outer value (rel.Outer, outer#1 in a plan) is a value of the enclosing query. A subquery that reads one is
//     correlated.
//   - Columns are positions. Those of a join's inputs count side by side, and middle is the first of the right input.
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
