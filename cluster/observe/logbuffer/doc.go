// Package logbuffer keeps the most recent log lines of a node or a job in memory, in one ring buffer for each owner.
//
//	slog.Logger → Handler → the program's own handler, if it is enabled for the level
//	                      → find owner → rate limit → format, truncate → owner's ring → Read(Query) → Page
//	lines of a job → Take ───────────────↗
//
// An owner is the node itself, its audit lines, an application, a connector, or the jobs of an application. The attributes app,
// task and connector determine it, or the identity of a task's actor.
//
// Invariants:
//   - Everything is bounded: a line, a ring, the rings of a kind, and the total. At the total limit, the fullest ring is trimmed.
//   - Each owner has a rate limit. A line beyond it only increments a counter, without locking or formatting. The count is logged
//     later.
//   - The only lock is held to append a pointer, or to copy the slice headers of the rings; never to format or to search.
//   - Line numbers increase, so a reader with a Cursor gets each line once, or a warning that lines were evicted.
//   - There is no goroutine and no timer.
//
// It must not know about ACLs or other nodes, and must stay small, because jobs link it.
package logbuffer
