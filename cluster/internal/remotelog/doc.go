// Package remotelog reads the part of a log that is only in the object store: the offsets from a view's earliest offset to its local
// log start.
//
//	Reader.Read, Search.Step → view → page → footer → chunk
//	each of them: memory → else a Load on the reader's own workers: disk cache → else a range GET → verified → memory
//
// No call blocks. One that needs bytes which are not in memory returns a Load, and the caller repeats the call, with the newest view,
// when the Load has ended. So a slow store holds no goroutine of a caller.
//
// Invariants: bytes are verified before they enter the memory, also those from the disk cache. Memory, disk and requests are bounded.
// What no view refers to any longer leaves both caches within seconds. A missing or damaged object is fault.CorruptRecord, any other
// failure is fault.StorageError, and both name the object.
//
// It must not write to the store, and never touches the local log.
package remotelog
