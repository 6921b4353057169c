// Package scan reads streams and tables from their topics for the batch evaluator.
//
// Invariants:
//   - A Scanner reads only committed records, and every scan of a stream or table within one query ends at the same offsets.
//   - The first scan of a table moves those offsets forward if compaction may have removed a row before them.
//   - A table's rows come in the order of their encoded keys. A table that does not fit in memory is read once per range of keys.
//   - A record that is left out is reported to the Owner.
//
// It must not start goroutines or write to the cluster.
package scan
