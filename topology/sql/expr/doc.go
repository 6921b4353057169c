// Package expr type-checks SQL expressions, and compiles them to closures over rows.
//
//	syntax.Expr → Bind (names, types, functions; constants are folded) → Compiled.Eval(row)
//
// The closure is chosen once, by the types of the operands.
//
// The files pg_*.go have PostgreSQL's meanings, as overloads that are resolved by its rules. They apply in the dialect postgres; in
// ksql they apply to the functions and kinds that ksqlDB lacks. With the zero Dialect, what release 0.2.0 accepted keeps its meaning.
//
// Invariants:
//   - A result has the form of its type (see row.Kind), or is NULL.
//   - No row makes an expression panic. A result that cannot be computed is NULL, and is reported to Scope.Failed.
//   - Each operand is evaluated at most once for a row, and no result is larger than MaxResultBytes or its operands. The results
//     of a Metered row total at most MaxRowBytes plus one result.
//   - An evaluation that Scope.Interrupted ends has no result, not even NULL.
//   - A Constant expression never fails, and nothing is reported to Scope.Failed during binding.
//   - The states of aggregates are stored. Their meaning never changes.
//
// The package must not depend on statements, topic formats or topologies.
package expr
