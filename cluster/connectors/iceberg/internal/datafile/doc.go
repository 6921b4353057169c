// Package datafile writes and reads the Parquet files of a table: its data files and its position delete files. Rows are in the
// encoding of package cell.
//
// Invariant: columns are matched by field ID. A file that another program has written is read exactly, or is rejected.
//
// It must not know about snapshots, keys or object stores.
package datafile
