// Package change implements Debezium's envelope for change data capture (CDC). Database sources build it, and sinks read it.
//
//	{"before": ROW, "after": ROW, "source": {…}, "op": "u", "ts_ms": 1700000000000}
//
// Invariant: the same Event yields the same records in the same order, so their indexes can be part of a source offset.
//
// The package must not depend on any database.
package change
