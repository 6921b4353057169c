// Sql compares SQL statements with the topologies that a Go programmer would write for them, in turns, on one node in this
// process. All read the same topic of three partitions, whose records are JSON objects of about 240 bytes.
//
// filter keeps a quarter of the records and three of their columns; by hand that is a typed topology over encoding/json, with a
// struct that has only the fields which it uses. fraud counts cards in windows of five minutes after a repartition topic. A run
// lasts from the statement, or the call of Run, until its last result is in its topic. push is the time from a SELECT … EMIT
// CHANGES that begins at the oldest record until its first row is flushed.
//
// The results of the first repetition are read back; where both sides differ it prints INVALID.
package main
