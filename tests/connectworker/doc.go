// Package connectworker runs a worker of Apache Kafka Connect 4.4.0, unmodified and in distributed mode, for tests and benchmarks. It has
// the FileStream connectors and Debezium's for PostgreSQL, from the jars that tests/foreign/fetch gets.
//
//	Launch(address of a Kafka listener, options) → Create(connector) … Stop
//
// Invariants: the process listens on loopback only, and ends with the process that started it, however that ends.
//
// It is for tests only, and must not fetch anything.
package connectworker
