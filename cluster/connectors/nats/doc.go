// Package nats has the connectors nats-source, which reads a stream of JetStream or core subjects, and nats-sink.
//
// Invariants: the position in a stream is kept here, not by the server: the consumer there is a passing one and acknowledges
// nothing. No record decides more than one token of a subject, nor a header that the server obeys.
//
// It must not know a member.
package nats
