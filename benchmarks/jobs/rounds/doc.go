// Package rounds measures a word count in rounds, for any implementation: a topology, Kafka Streams, or a hand-written loop.
//
//	Begin(Subject) → Round: write lines in a transaction → commit it → the job commits all of it → check the counts … Stop
//
// Invariants: all lines of a round appear at once, so no input is written while a job is measured; every subject gets the same
// lines; a round with a wrong count is an error.
//
// It must not start servers.
package rounds
