// Package health evaluates the health of a cluster. The command line, the console and the metrics all show its result, so they
// cannot disagree.
//
//	broker.Overview → Judge → checks, each ok, a warning or bad
//	broker.Overview, a node → Needed → why it must not be stopped now
//
// Invariants:
//   - In a cluster of several nodes, all checks are ok only if Needed finds no reason for any node. A working single node is ok,
//     unless it is meant to have others.
//   - One cause is one finding, with one remedy. What follows from it is appended to its text, and may raise its level.
//   - A node whose build does not report something is taken to be well in that respect.
//
// It must stay a pure function of the overview: no clock, no I/O.
package health
