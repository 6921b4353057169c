// Pgwrites measures writes and COPY through the PostgreSQL listener, against PostgreSQL with the same client and statements.
//
// It needs the build tag integration. PostgreSQL has its data in the temporary directory, so leave -dir on that device.
//
// Method:
//   - Each repetition has a new node and a new database. Both sync each commit, and one connection sends one statement at a time.
//   - COPY FROM loads text into a table with a primary key. A node builds the table's index at its first use, which is not timed.
//   - The binary COPY TO reads a materialized view of all rows, once that is complete. It runs twice, since a node's first scan
//     of a store also writes the rows that only the store's cache has.
//   - UPDATE and INSERT are prepared. The ten rows of an INSERT go to three partitions, and so are a transaction.
//   - The table's sum is checked at the end.
package main
