// Package interrupt retries system calls that a signal has interrupted. Go's scheduler and profiler send signals all the time,
// and some file systems then return EINTR. Package os retries most of its calls by itself; every other call, of
// golang.org/x/sys/unix or syscall, goes through Repeat.
//
//	Repeat(call) → EINTR? retry → the final result of the call
//
// Invariants: an interrupted call has done nothing, or a part of what its retry does; any other error is returned unchanged, and
// never retried.
//
// It must not know what is being called.
package interrupt
