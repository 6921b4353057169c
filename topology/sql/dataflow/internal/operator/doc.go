// Package operator has the incremental operators of SQL queries. Each turns changes of its input into changes of its output.
//
// Invariants:
//   - A task retracts only rows that it has emitted, byte for byte. Rows are routed by their values, so a retraction takes the path
//     of its row and never overtakes it.
//   - Different rows may overtake each other, so the new version of a row can arrive before the old one is retracted. Operators
//     therefore treat their input as a multiset, and do not rely on its unique keys.
//   - All state is in the Store, so rolling that back undoes a record. What a Batched remembers stays true after a rollback,
//     and a Combiner takes the rows of a record only when that has succeeded.
//   - The rows of a change are valid only during Apply, since their producer may reuse them. Their texts never change.
//   - Records cost point reads only. A range scan opens an iterator over every level of the database, and bypasses its cache.
//   - The bytes in the Store are a stored format.
//
// The package must not use the generic DSL, read a clock or do I/O.
package operator
