// Package lake is the built-in catalog of Iceberg tables. A table is a folder of the node's object store, and a pointer in the cluster's
// metadata.
//
//	definition NAMESPACE/TABLE → iceberg/CLUSTER-ID/NAMESPACE/UUID/metadata/….metadata.json → the files that the sink has written
//
// Invariants:
//   - A metadata file is complete before a pointer names it, and is never rewritten.
//   - A pointer changes only by compare-and-set.
//   - A metadata file is deleted only with proof that no pointer names it or will.
//   - Files are not encrypted, because other programs read them.
//   - A cluster that may be a copy of another writes and deletes nothing: the original may use the same files.
//
// It must not know who may read a table, or link Parquet.
package lake
