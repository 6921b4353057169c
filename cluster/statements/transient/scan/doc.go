// Package scan reads streams and tables for the batch evaluator, and owns the indexes of tables.
//
//	a stream, a table's history: topic → cursor → decode
//	a table's current rows:      topic → cursor → entries, in the table's index or else in memory → decode
//
// ReadAhead reads the next page of a state store with one of the helpers that decode streams.
//
// Invariants:
//   - A Scanner reads only committed records, and every scan of a stream or table within one query ends at the same offsets.
//   - The first scan of a table moves those offsets forward if its index is ahead, or compaction may have removed a row before them.
//   - A table's rows come in the order of their encoded keys, with or without an index. An index may be discarded at any time.
//   - A record that could have changed the result and is left out is reported to the Owner.
//   - Scanners that share Pins give the same rows of a source, or fail.
//
// It must not write to the cluster, or call the Owner from another goroutine.
package scan
