// Package format converts between the keys and values of records and rows, in the formats JSON, DELIMITED, KAFKA and NONE. The
// formats with a schema registry implement the same interface, in package schemaformat.
//
// Invariants:
//   - A value is either read exactly or rejected with its column and the cause. Only a DECIMAL is rounded, and a time to
//     milliseconds.
//   - An error reveals no bytes of the record, since it is logged and stored in a header of the dead letter.
//   - A row has exactly one encoding, so that the bytes can be a key.
//   - A reader copies a record once. The texts of its row are substrings of that copy.
//
// The package must not depend on statements or topologies, and makes no remote calls.
package format
