// Package series is what the sinks for time series share: how a record becomes a point with a name, tags, fields and a time, and
// how the lines of points are gathered and sent off.
//
// Invariants:
//   - A record always gives the same point, so writing it again changes nothing.
//   - No error shows a value.
//
// It must not know a protocol.
package series
