// Package nats implements the wire format of the NATS client protocol, and subjects.
//
//	client → Parse → Operation: CONNECT, PING, PONG, SUB, UNSUB, PUB, HPUB
//	client ← AppendInfo, AppendMessageLine, AppendError, OK, Ping, Pong
//	header block ⇄ record headers      ack subject ⇄ Ack      subject ⇄ prefix and record key
//
// Invariants:
//   - The result of Parse does not depend on how its input was split into reads.
//   - A size is validated before its bytes are awaited, and parsing a publish allocates nothing.
//   - No header of a record can end a line or a block early, whatever its bytes.
//
// The package must not do I/O, keep state, or know subscriptions.
package nats
