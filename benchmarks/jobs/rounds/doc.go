// Package rounds measures a word count round by round, whoever counts: a topology, Kafka Streams, or a loop written by hand.
//
//	Begin(Subject) → Round: write lines in a transaction → commit it → the job commits all of it → check the counts … Stop
//
// Invariants: all lines of a round appear at once, so nobody writes input while a job is measured; every subject gets the same
// lines; a round with a wrong count is an error.
//
// It must not start servers.
package rounds
