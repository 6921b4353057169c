// Mirror measures a mirror of Apache Kafka, with records of 1 KB that do not compress. It has four parts.
//
//   - backfill: CPU time and peak memory of whole processes while they copy a stored topic of six partitions with one task, against
//     MirrorMaker 2's source connector (4.3.1) on a worker of Kafka Connect 4.4.0. A node is log and mirror in one process, so MirrorMaker
//     is reported alone, and with the broker that it writes to. The source broker counts for neither. Each copies two topics, and the
//     second counts, because the JVM has compiled its code by then.
//     Both have their default settings: Millstream syncs its log, and Kafka does not. A JVM has a heap of 1 GiB. A node without
//     a memory limit caches what it writes in memory that is otherwise unused, so it is also measured with the least limit.
//   - lag: the time from when a record is due at the source, at a fixed rate, until a consumer has its copy.
//   - many: the connections to the source and the CPU time of a node that follows many idle topics, and the time to promote them.
//   - promotion: the time from a producer's last acknowledgement at the source to its first at the node.
//
// Each copy must have the offsets of its original. In backfill and promotion, its records are compared too.
package main
