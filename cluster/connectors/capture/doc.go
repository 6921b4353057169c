// Package capture is the common part of the change data capture (CDC) sources, which follow a database's log. It has their
// settings and records, and a snapshot that can be interrupted at any moment without losing or repeating a row.
//
// A view of a database ends with its connection, so a resumed snapshot reads from a newer view. Tables are read in key order. A
// key is covered if it is at or before the table's cursor, or if its row is already in the topic, which Resume.Written shows by a
// hash. While any table is not completely read:
//
//	take a view → follow the log up to it, for covered keys only → read the other keys from the view → follow the log
//
// There are five kinds of source partition (Where):
//
//	log                     (log position of the transaction, number of the change, number of the record)
//	table/SPACE/NAME        the table is completely read
//	table/SPACE/NAME/PASS   (number of the row, hash of its key), with the cursor in the Note; each view begins a new pass
//	table//SPACE%2FNAME     the table's sync state: changes that bypassed the log, and the catalog facts that would reveal more
//	table//%2F~last-read    the last transaction before the offset of the log, which reveals a database that went back; see LastRead
//
// Invariants:
//   - For a covered key, the topics are correct as of the log's source offset. They hold nothing about other keys. While a table
//     is read again on request, all its keys are covered.
//   - Records from the log and from a view are never in flight together: each kind waits until the other is acknowledged. So
//     every task attempt that reads the same part of the log has the same covered keys, and produces the same records.
//   - A pass is deleted only when the cursor has passed all its rows.
//
// In the background, each table is compared with its topic; see comparison.go.
//
// The package must not depend on a particular database.
package capture
