// Package mutation computes the records of a statement that writes rows once: INSERT, UPDATE, DELETE, TRUNCATE or a load.
//
//	plans and the table's current rows → changes → defaults and constraints → records, and the keys that they depend on
//
// Invariants:
//   - All rows are checked, and RETURNING is computed, before the caller gets a record.
//   - A changed row keeps the bytes of its key, its headers, and the fields that its declaration does not list, or the statement fails.
//
// It must not write to the cluster, and it reads only through its Reader.
package mutation
