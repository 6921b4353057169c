// Package numeric is decimal arithmetic in which each value has its own scale, with the result scales of PostgreSQL 15.
//
// Invariants:
//   - A Number is immutable. It allocates only when its digits exceed an int64.
//   - Halves round away from zero.
//   - There is no NaN and no infinity.
//
// The package must not depend on rows or types.
package numeric
