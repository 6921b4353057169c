// Package format turns the keys and values of records into rows, and back: JSON, DELIMITED, KAFKA and NONE. Formats with a schema
// registry have the same interface and live beside the registry's client.
//
// Invariants:
//   - A value is read right or refused with its column and the cause. Only a DECIMAL is rounded, and a time to milliseconds.
//   - An error shows no bytes of the record: it is logged, and stands in a header of the dead letter.
//   - A row has one encoding, so that what is written can be a key.
//   - A reader copies a record once. The texts of its row are parts of that copy.
//
// It must not know statements or topologies, and asks nobody.
package format
