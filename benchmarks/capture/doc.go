// Capture measures how fast postgres-cdc brings the changes of a table into a topic, beside pg_recvlogical, which writes the same log
// to a file without looking at it. That is as fast as the server decodes.
//
// It needs the build tag integration.
//
// How it counts:
//   - Both have a slot from before the rows are inserted, in transactions of 100, and read one after the other when all is written.
//   - Both read pgoutput and the same publication. Millstream makes an envelope of JSON of each row, and syncs it to its log.
//   - The time runs from the making of the connector, or the start of the program, until the last row has arrived.
//   - Processor time is that of the reader's whole process, without the server's.
//
// The snapshot of the same table is measured too, and stands beside nothing.
//
// Then the same inserts go into an equal table of another database on that server: by sql-sink from the full topic, by both connectors
// at once from a slot, and by a subscription of PostgreSQL's own from a slot. Each copy has to equal the table.
package main
