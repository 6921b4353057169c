// Views measures materialized views and the PostgreSQL listener, on the built binary with default settings. It needs the build tag
// integration, PostgreSQL, duckdb, and for the baseline of Nexmark `tests/foreign/fetch flink/2.2.0` in $FOREIGN_CLIENTS.
//
// Nexmark:
//   - The events are stored first, as JSON in three topics of two partitions. Both engines read those topics from the node, and write
//     their results to a topic on it. The results must have the same number of rows, but for q12, whose windows follow the clock.
//   - CPU time is that of the node, plus that of Flink's JVM from the submission of a job to its end. The JVM is warmed up by two
//     queries. Memory is the peak of anonymous resident memory: of the node, which restarts for each query, or of the JVM alone.
//   - Flink runs in local mode with two slots, a heap of 2 GB, RocksDB and mini-batches, and without checkpoints. The node writes
//     changelogs and commits exactly once.
//
// The eight queries read the same events: one ad hoc, and seven as views. DuckDB reads them from JSON files with one thread and writes
// CSV, which the node's rows must equal. Its CPU time is that of its process. Its files are in memory, and so are the records
// for the ad-hoc query, unless Nexmark has run. The views read theirs from the disk, after a restart.
//
// A look-up is a prepared SELECT by primary key on one connection. Freshness runs from the return of a commit in PostgreSQL to the
// first SELECT of a join and aggregate view that counts the row. A scan is an ad-hoc GROUP BY over Nexmark's bids.
//
// The subject table reads captured tables without a view: look-ups among 1,000 rows, before and after 1,000 updates of each; and the
// first use, a full scan and LIMIT 10 of a million rows.
package main
