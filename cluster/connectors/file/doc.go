// Package file has the connectors file-source and file-sink.
//
//	source: names that match → a cursor for each → bytes → text → rows → records
//	sink:   records → lines → a file, and beside it a ledger of what it has
//
// Invariants:
//   - A file is known by what it holds: a position has two probes of the bytes that were read. The inode only breaks ties.
//   - No record of a file is given out before the position that names the file is durable, so a position never stands for other bytes.
//   - The ledger of a file never tells of more than is on the disk.
//
// It must not touch anything outside of the task's folder.
package file
