// Program jobs measures a word count that runs in a process of its own: on Apache Kafka beside Kafka Streams on the same
// broker, and on a Millstream server beside the same topology inside a member.
//
//	start the job → rounds: write lines in a transaction → commit it → the job commits all of it → check the counts
//
// The first rounds warm the job up and are not told. All lines of a round appear at once, so nobody writes input while the
// job is measured. Every job has one copy, reads committed records, commits every 100 ms, keeps its counts in a store on disk with
// a changelog, and has a thread for each processor.
//
// Kafka Streams has no mode that equals Millstream's default, in which stores count once and outputs come at least once. That is
// set beside its at-least-once, which promises less. With its cache, the default, it writes one update of a word for each commit;
// without it every update, as Millstream does. The JVM has its default options.
//
// Kafka and Kafka Streams are those of tests/foreign/fetch, named by $FOREIGN_CLIENTS. Without them that part is left out.
package main
