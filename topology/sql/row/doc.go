// Package row defines the data model of SQL: types, values and rows.
//
// A Value does not carry its type, which is known when a query is compiled. Nothing is boxed, and nested values stay packed until
// they are accessed.
//
// Invariants:
//   - NULL is the zero Value, whatever the type.
//   - Two values of one type are equal if and only if they are ==, except where a DOUBLE, NUMERIC, INTERVAL or JSON has
//     several forms, such as 0 and -0. Compare decides there.
//   - The packed form is stored in changelogs and repartition topics. It never changes.
//
// The package must not depend on statements, topic formats or topologies.
package row
