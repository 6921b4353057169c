// Package iceberg has the metadata of Apache Iceberg tables in format version 2, and the contract between the connector that writes
// tables and the catalogs that keep them.
//
//	catalog → metadata file → snapshot → manifest list → manifests → data files and delete files
//
// Invariant: a Metadata, and everything that it refers to, is immutable. Apply returns a new one.
//
// It must not link Parquet or do I/O: every node links it, also one without the connector.
package iceberg
