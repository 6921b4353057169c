// Package insight serves what goes on inside applications: the graph of their operators, and what has become of single records.
//
//	graph: the guarded port draws the plan, on whichever member runs it → nodes and edges by name
//	trace: rights → the applications that read the topic → ask all members → the trace, or why there is none
//
// Invariants: a trace is what a task has told, never what a record would have done; it takes Read on the record's topic; applications
// and output topics that who asks may not describe are left out; no key, value or text of an error is in a trace.
//
// It must not keep anything between two requests.
package insight
