// Package shelf keeps the database of a task open between two users. Closing one waits for the disk, and opening it reads all its
// tables. A task that moves waits for neither: it leaves its rows to a standby, and takes those of one.
//
//	Put → Open takes it | Wipe, Clear or time closes it
//
// Invariant: a database that was put is taken once or closed, and is nobody's reason to be refused meanwhile.
package shelf
