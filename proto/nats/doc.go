// Package nats owns the bytes of the NATS client protocol, and subjects.
//
//	client → Parse → Operation: CONNECT, PING, PONG, SUB, UNSUB, PUB, HPUB
//	client ← AppendInfo, AppendMessageLine, AppendError, OK, Ping, Pong
//	header block ⇄ record headers      ack subject ⇄ Ack      subject ⇄ prefix and record key
//
// Invariants:
//   - What Parse says of some bytes does not depend on the pieces in which they came.
//   - A size is checked before its bytes are waited for, and a publish allocates nothing.
//   - No header of a record can end a line or a block early, whatever its bytes.
//
// It must not do I/O, keep state, or know who listens.
package nats
