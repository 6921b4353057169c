// Package nats has the connectors nats-source, which reads a stream of JetStream or core subjects, nats-sink, and nats-mirror.
//
// Invariants: the offset in a stream is stored by the connector, not by the server, whose consumer is ephemeral and acknowledges
// nothing. A placeholder fills only one token of a subject, and no record can set a header that the server acts on. A mirror changes
// nothing at its source, and creates no consumer there; mirror_follow.go and mirror_promote.go describe its steps.
//
// The package must not depend on a node.
package nats
