// Package nats has the connectors nats-source, which reads a stream of JetStream or core subjects, and nats-sink.
//
// Invariants: the offset in a stream is stored by the connector, not by the server, whose consumer is ephemeral and acknowledges
// nothing. A placeholder fills only one token of a subject, and no record can set a header that the server acts on.
//
// The package must not depend on a node.
package nats
