// Package influxdb is the sink that writes records to InfluxDB as points, in its line protocol and by version 1 or 2 of its write API.
//
// Invariants:
//   - A record is one line, whatever its text. A name that the protocol cannot hold has the record refused, and is never changed.
//   - Only an answer that speaks of points is a refusal of records. All others may pass.
//   - The server's words about a line are not shown: they quote it.
//
// It must not decide what of a record is a tag, a field or its time: package series does.
package influxdb
