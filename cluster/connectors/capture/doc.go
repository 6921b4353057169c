// Package capture is what the sources that follow the log of a database share: settings, records, and a snapshot that may be cut off
// at any moment without a row being lost or repeated.
//
// A view of a database dies with its connection, so a snapshot that goes on reads from a newer one. Tables are read in the order of
// their keys. A key is covered once it lies at or before the table's cursor, or its row is in the topic all the same, which
// Resume.Written tells by a hash. Whenever a table is not read to its end:
//
//	take a view → follow the log up to it, for covered keys only → read the other keys from the view → follow the log
//
// Positions have four kinds of Where:
//
//	log                     (place of the transaction, number of the change, number of the record)
//	table/SPACE/NAME        the table is read to its end
//	table/SPACE/NAME/PASS   (number of the row, hash of its key), with the cursor in the Note; each view begins a new pass
//	table//SPACE%2FNAME     how the topic stands to the table: what has changed it without the log, and the facts that would show more
//
// Invariants:
//   - What the topics say of a covered key is true at the position of the log, and they say nothing of other keys.
//     While a table is read again on request, all its keys are covered.
//   - Records of the log and of a view are never under way together: each kind waits until the other is acknowledged. So what is
//     covered is the same for every life that reads the same part of the log, and such lives make the same records.
//   - A pass is forgotten only when the cursor has left all of its rows behind.
//
// It must not know a database.
package capture
