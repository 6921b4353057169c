// Program taskstate measures what a topology that keeps state reaches on a member: a word count beside the same by
// hand over the Kafka door of the same member, read-modify-write with and without a changelog, what comes back after
// the rows on disk are gone, how soon output follows a restart or a kill, the way through a stateful topology or a
// repartition topic beside the plain way through a topic, slow calls by Async beside one at a time, and the memory of
// many tasks.
package main
