// Package health judges a cluster. The command line, the console and the metrics all show its verdict, so they cannot disagree.
//
//	broker.Overview → Judge → checks, each well, a warning or bad
//	broker.Overview, a node → Needed → why it must not be stopped now
//
// Invariant: in a cluster of several nodes all checks are well only if Needed has no reason for any of them. A single node that works
// is well.
//
// It must stay a pure function of the overview: no clock, no I/O.
package health
