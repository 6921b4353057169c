// Package kafkaserver runs a real Apache Kafka for tests and benchmarks: one process that is broker and controller,
// from the jars that tests/foreign/fetch gets. LaunchCluster starts several that are one cluster.
//
//	export FOREIGN_CLIENTS=$(tests/foreign/fetch)
//
//	Start(t), or Launch(Options) … Stop → java Server.java → Address
//
// KAFKA_VERSION=3.9.1 chooses the older of the two versions, which has the older protocol of transactions. With
// KAFKA_ADDRESS set nothing is started and that address is used: a test then shares its Kafka with earlier runs, so it
// gives its topics and groups names of their own.
//
// Invariants: the process listens on loopback only, and ends with the process that started it, however that ends.
//
// It is for tests only, and must not fetch anything.
package kafkaserver
