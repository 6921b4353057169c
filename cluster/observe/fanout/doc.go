// Package fanout asks every member of a cluster, this one included, for a report that has a name: what it has logged, what
// it counts. The bytes of a request and of a report belong to whoever offers the name.
//
//	Offer("logs", f)                      on every member, at its start
//	AskAll("logs", request) → this member:   f, on the caller's goroutine
//	                        → other members: link → clerk → pool → f → link
//
// Invariants: there is one Answer for each member of the table; a member that is dead, away, slow or of a build without the
// report is an error in its own Answer, and delays the others' until the deadline at most; nothing runs while nobody asks.
//
// It must not look at rights: members trust each other. Who asks has checked them before, or filters what comes.
package fanout
