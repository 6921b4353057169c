// Package file has the connectors file-source and file-sink.
//
//	source: names that match → a cursor for each → bytes → text → rows → records
//	sink:   records → lines → a file, and beside it a ledger of what it has
//
// Invariants:
//   - A file is known by what it holds: a position has a checksum of the bytes that were read, and two probes for a quick look.
//     The inode only breaks ties.
//   - A position passes a row only if all of it is in a record or a dead letter. Otherwise the file waits there, with a warning.
//   - No record of a file is given out before the position that names the file is durable, so a position never stands for other bytes.
//   - The ledger of a file never tells of more than is on the disk.
//
// It must not touch anything outside of the task's folder.
package file
