// Transactions measures what transactions cost a franz-go client at the Kafka door, beside the same load without them: in
// turns, each on a fresh member and directory.
//
// produce writes as much as goes to three partitions: idempotent, and in transactions of 100 ms. round writes one record
// to each of the three and waits: for acks=all, or for a transaction that also commits a group's positions. These are sent
// while the records are under way, as Java's sendOffsetsToTransaction does; in "in turn" only when the records are
// acknowledged, as franz-go's GroupTransactSession does. One round follows the other at once, so each also waits for the
// markers of the one before.
//
// Everything is read back by a reader of committed records; a run that lost one prints INVALID.
package main
