// Package unapplied marks the errors of requests that provably had no effect, and never will.
//
// An error's code does not say that: a leader returns fault.NotLeader both for a batch that it has not looked at, and for one that it
// has appended but not seen committed. Only the first may be sent again without the risk of a duplicate.
//
// Invariant: an error without the mark means that the outcome is unknown, so losing the mark is always safe. The mark must not change
// an error's code or text.
package unapplied
