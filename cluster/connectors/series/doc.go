// Package series is the common part of the time series sinks. It converts a record to a point with a name, tags, fields and a
// time, and buffers and sends the lines of points.
//
// Invariants:
//   - A record always yields the same point, so writing it again changes nothing.
//   - No error shows a value.
//
// The package must not depend on a protocol.
package series
