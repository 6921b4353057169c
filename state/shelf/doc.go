// Package shelf is a cache of open state stores: it keeps the database of a task open between two users. Closing a database waits
// for the disk, and opening one reads all its tables. A task that moves waits for neither: it hands its state store to a standby,
// and takes over that of a standby.
//
//	Put → Open takes it | Wipe, Clear or time closes it
//
// Invariant: a database that was put is either taken once or closed, and never makes an Open fail meanwhile.
package shelf
