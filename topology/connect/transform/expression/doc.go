// Package expression implements the single message transform (SMT) Expr, which filters records, computes fields and chooses
// topics with expr-lang expressions, and the filter for searching a topic. It is a separate package so that only programs that
// use it link that library.
//
// Invariants: an expression is a pure function of its record. Its length, and its time and memory for one record, are bounded. No
// error reveals a record's data.
//
// The package must not give an expression access to a clock, or to anything but the record.
package expression
