// Package graphite is the sink that writes the numbers of records to Graphite's Carbon, in its plaintext protocol over TCP.
//
// The protocol has no acknowledgement. But a server closes its side of a connection when it has read to the end, so the sink ends
// its connection every now and then, and counts records as written only when that has happened.
//
// Invariants:
//   - No position moves over a record before the server has read it. Whether it has stored it, nobody is told.
//   - A number is one line, whatever the text around it.
//
// It must not decide what of a record is a tag, a field or its time: package series does.
package graphite
