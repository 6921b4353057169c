// Package file has the connectors file-source and file-sink.
//
//	source: names that match → a cursor for each → bytes → text → rows → records
//	sink:   records → lines → a file, and next to it a ledger of its contents
//
// Invariants:
//   - A file is identified by its contents: a source offset has a checksum of the bytes that were read, and two probes for a
//     quick check. The inode only breaks ties.
//   - A source offset passes a row only if the whole row is in a record or a dead letter. Otherwise reading stops there, with a
//     warning.
//   - No record of a file is returned before the source offset that identifies the file is durable, so an offset never refers to
//     other bytes.
//   - A file's ledger never claims more than is on the disk.
//
// The package must not touch anything outside the task's directory.
package file
