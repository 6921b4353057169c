// Capture measures the change data capture throughput of postgres-cdc. The baseline is pg_recvlogical, which writes the same log
// to a file without parsing it, and so runs as fast as the server decodes.
//
// It needs the build tag integration.
//
// Method:
//   - Both readers get a replication slot before the rows are inserted, in transactions of 100. They run one after the other when
//     all rows are written.
//   - Both read pgoutput and the same publication. Millstream builds a JSON envelope for each row, and syncs it to its log.
//   - The time runs from the creation of the connector, or the start of the program, until the last row has arrived.
//   - CPU time is that of the reader's whole process, and excludes the database server.
//
// The snapshot of the same table is measured too, without a baseline.
//
// Then the same inserts are copied into an identical table of another database on that server: by sql-sink from the full topic,
// by both connectors at once from a slot, and by a native PostgreSQL subscription from a slot. Each copy must equal the table.
package main
