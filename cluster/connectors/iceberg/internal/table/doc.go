// Package table is the writer of one Iceberg table. It buffers rows, commits them with the offsets of their records, and maintains the
// table's files between commits.
//
//	Append, Put, Delete, Truncate → buffer → Commit: data and delete files → manifests → catalog → index
//
// Invariants:
//   - A snapshot and the Ledger that describes it are committed together, and only on top of the snapshot that they were computed from.
//   - A file is written once, under a name that no other attempt chooses.
//   - A file is deleted only if metadata that the catalog has confirmed proves that nothing refers to it.
//   - The index is used only while its mark names the current snapshot and key.
//
// After an error of Commit, SetKey or Retype, the Table must not be used again. It must not know about records or settings.
package table
