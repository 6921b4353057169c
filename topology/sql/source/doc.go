// Package source declares SQL streams and tables, and converts between their records and rows. Both planners use it.
//
// Invariants:
//   - The JSON of a Source is stored in the metadata, so its fields keep their meaning.
//   - A record decodes to the same row in a topology (Open) and outside one (Decoder.Decode).
//
// The package must not plan queries, or know where sources are stored or who may read them.
package source
