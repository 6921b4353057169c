// Package influxdb is the sink that writes records to InfluxDB as points, in its line protocol and by version 1 or 2 of its write API.
//
// Invariants:
//   - Each record is exactly one line. A record with a name that the protocol cannot hold is rejected; names are never changed.
//   - Only a response about points rejects records. All other errors are retriable.
//   - The server's message about a line is not shown, since it quotes the line.
//
// The package must not decide which parts of a record are tags, fields or the timestamp. Package series does that.
package influxdb
