// Kafkagroups measures consumer groups (KIP-848) and share groups (KIP-932) on one Millstream node and on one broker of Apache
// Kafka 4.4, with franz-go and each system's default group settings.
//
//	FOREIGN_CLIENTS=$(tests/foreign/fetch) go run ./benchmarks/kafkagroups
//
// join: a member joins a group of 100 on 1,000 partitions, each of which gets two records a second. The group has settled when the
// new member owns its share and the coordinator reports it as stable. A partition that stays must not be revoked, and its records
// must not take longer than before the join. The heartbeat interval dominates the time, and the defaults differ, so Kafka is also
// measured with Millstream's interval.
//
// share: four workers drain a backlog of 1 KB records on four partitions, and accept each record. The server's CPU time counts from
// the first delivery to the last confirmation. The backlog is written in batches of 16 KB, as by the Java producer, and of 1 MB, as
// by franz-go. small-fetch has 16 KB batches too, and lowers fetch.max.bytes from the clients' 50 MB to 1 MB.
// Millstream confirms an acknowledgement after an fsync, and Kafka from the page cache.
//
// Invariants: one server runs at a time; both get the same unmeasured rounds first, and JIT compilation is not counted; a record that
// is missing or delivered twice, and a failed acknowledgement, end the run.
package main
