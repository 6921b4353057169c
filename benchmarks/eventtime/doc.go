// Program eventtime measures the costs and the benefits of watermarks.
//
//	join     the time from a record's write until its result is committed, through a join with a table and through a plain copy
//	replay   the peak memory of a node that counts stored records by hour after a repartition, for a history and for ten times that
//	idle     the CPU use of a node with 100 tasks that have open windows and no input, compared with a node without tasks
//	stored   how many of 30,000 stored records a count by hour finds, in a job and in Kafka Streams, on one Apache Kafka
//
// The first three run SQL on `millstream server`. Kafka and Kafka Streams are those of tests/foreign/fetch, named by $FOREIGN_CLIENTS.
// Without them that part is left out.
package main
