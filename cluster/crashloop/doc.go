// Package crashloop keeps a query or a connector from ending its node at every start.
//
// Before such work begins with input waiting, a file in the data directory records the attempt and its position. Progress or an orderly
// end deletes the file. A file that is still there at the next start, with the same position, counts one death of the node. After three
// the work starts paused, and is tried again with backoff. Only one is tried at a time, so that the next death is counted for its cause.
//
// The files are not synced: they have to outlast a process, not a machine. One that cannot be read or written counts nothing.
package crashloop
