// Transactions measures the cost of transactions for a franz-go client of the Kafka listener, compared with the same load without
// them. The loads take turns, each on a fresh node and directory.
//
// produce writes at full speed to three partitions: idempotent, and in transactions of 100 ms. round writes one record to each of
// the three and waits: for acks=all, or for a transaction that also commits a group's offsets. These are sent while the records
// are in flight, as Java's sendOffsetsToTransaction does; in "in turn" only when the records are acknowledged, as franz-go's
// GroupTransactSession does. One round follows the other at once, so each also waits for the markers of the one before.
//
// Everything is read back by a read_committed consumer; a run that lost one prints INVALID.
package main
