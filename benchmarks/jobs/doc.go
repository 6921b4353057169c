// Program jobs measures a word count that runs in its own process. On Apache Kafka it is compared with Kafka Streams on the same
// broker; on a Millstream server, with the same topology inside a node.
//
//	start the job → rounds: write lines in a transaction → commit it → the job commits all of it → check the counts
//
// The first rounds warm the job up and are not reported. All lines of a round appear at once, so no input is written while the
// job is measured. Every job has one instance, reads committed records, commits every 100 ms, keeps its counts in an on-disk
// state store with a changelog, and has a thread for each CPU.
//
// Kafka Streams has no equivalent of Millstream's default mode, in which state is updated exactly once and outputs are delivered
// at least once. That mode is compared with at-least-once, which guarantees less. With its record cache, the default, Kafka
// Streams writes one update per word and commit; without the cache it writes every update, as Millstream does. The JVM has its
// default options.
//
// Kafka and Kafka Streams are those of tests/foreign/fetch, named by $FOREIGN_CLIENTS. Without them that part is left out.
package main
