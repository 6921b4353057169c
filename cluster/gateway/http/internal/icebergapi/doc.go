// Package icebergapi serves the built-in catalog: the read-only part of Iceberg's REST specification below /iceberg, and the routes
// that list, describe and remove tables.
//
// Invariants:
//   - A caller sees a table only with Read on all its topics, and a namespace only with such a table. Others appear not to exist.
//   - No response has credentials for the object store.
//
// It must not read a table's manifests or rows.
package icebergapi
