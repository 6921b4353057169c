// Package crashloop keeps a query or a connector from crashing its node at every start, for example by exhausting its memory.
//
// Before such work starts with input waiting, a file in the data directory records the attempt and its position in the input.
// Progress or an orderly stop deletes the file. A file that is still there at the next start, with the same position, counts as
// one death of the node. After three deaths the work starts paused, and is retried with backoff. Only one suspect is retried at a
// time, so that the next death is attributed to its cause.
//
// The files are not synced, because they must survive a process crash but not a power failure. A file that cannot be read or
// written counts no death.
package crashloop
