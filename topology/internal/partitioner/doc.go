// Package partitioner has the key hashes of the common producers, for readers that judge where a key was put. It must not choose the
// partition of a record that is written.
package partitioner
