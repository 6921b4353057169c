// Package change is Debezium's envelope of a changed row: sources of databases build it, and sinks take it apart.
//
//	{"before": ROW, "after": ROW, "source": {…}, "op": "u", "ts_ms": 1700000000000}
//
// Invariant: the same Event gives the same records in the same order, so their numbers can be part of a position.
//
// It must not know any database.
package change
