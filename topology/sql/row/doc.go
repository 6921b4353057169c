// Package row is what SQL computes with: types, values, and rows of them.
//
// A Value does not carry its type: that is known when a query is compiled. Nothing is boxed, and what is nested stays packed until
// something reads into it.
//
// Invariants:
//   - NULL is the zero Value, whatever the type.
//   - Two values of one type are the same if and only if they are ==. Only DOUBLE has two zeros.
//   - The packed form is stored in changelogs and repartition topics. It never changes.
//
// It must not know statements, formats of topics, or topologies.
package row
