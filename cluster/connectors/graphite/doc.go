// Package graphite is the sink that writes the numbers of records to Graphite's Carbon, in its plaintext protocol over TCP.
//
// The protocol has no acknowledgements, but a server closes its side of a connection when it has read to the end. So the sink
// half-closes its connection periodically, and counts records as written only once the server has closed its side.
//
// Invariants:
//   - No offset is committed past a record before the server has read it. The server never reports whether it has stored the
//     record.
//   - Each number is exactly one line, whatever characters the record's text has.
//
// The package must not decide which parts of a record are tags, fields or the timestamp. Package series does that.
package graphite
