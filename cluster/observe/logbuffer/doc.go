// Package logbuffer keeps the newest lines that a member or a job has logged, in memory, by whom they are about.
//
//	slog.Logger → Handler → the program's own handler, if it wants the level
//	                      → whose line? → allowance → text, clipped → shelf of its owner → Read(Query) → Page
//	lines of a job → Take ───────────────↗
//
// An owner is the member itself, its refusals, an application, a connector, or the jobs of an application. It is found by the attributes
// app, task and connector, and by the identity of a task's actor.
//
// Invariants:
//   - Everything is bounded: a line, a shelf, the shelves of a kind, and all together, where the fullest shelf gives way.
//   - An owner has an allowance of lines a second. Beyond it a line costs a counter: no lock, no text. The count becomes a line.
//   - The one lock is held to append a pointer, or to copy the headers of the shelves; never to format or to search.
//   - Lines have rising numbers, so a reader with a Cursor gets each once, or hears that some have gone.
//   - Nothing runs by itself.
//
// It must not know of rights or of other members, and must stay small: jobs link it.
package logbuffer
