// Package expression is the transform Expr, which filters, computes fields and chooses topics by expressions of expr-lang, and
// the filter of a search in a topic. It is a package of its own so that only a program that names it links that library.
//
// Invariants: an expression is a pure function of its record; its length, and its time and memory for one record, are bounded; no error
// shows a record's data.
//
// It must not offer an expression a clock, or anything beyond the record.
package expression
