// Package expr gives the expressions of SQL their types, and turns them into closures over rows.
//
//	syntax.Expr → Bind (names, types, functions; constants are folded) → Compiled.Eval(row)
//
// Which closure does the work is decided once, by the types of the operands.
//
// Invariants:
//   - A result has the form of its type (see row.Kind), or is NULL.
//   - No row makes an expression panic. What cannot be computed is NULL, and Scope.Failed is told.
//   - Each operand is evaluated at most once for a row, and no result is larger than MaxResultBytes or its operands. All results
//     of a Metered row are no larger than MaxRowBytes and one more.
//   - What is Constant never fails, and nothing is told to Scope.Failed while an expression is bound.
//   - The states of aggregates are stored. Their meaning never changes.
//
// It must not know statements, formats of topics, or topologies.
package expr
