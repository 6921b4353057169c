// Package jetstream speaks the JetStream API for a member: it is the router.Service behind the NATS door.
//
//	publish to a stream's subject → one batch for each socket read → Port.Produce or Streams.Publish → {"stream","seq"}
//	$JS.API.>                     → one goroutine for each request  → intents of the port            → JSON
//	$JS.ACK.>, $JS.FC.>, pulls    → consumers                       → Streams.Take and Settle        → messages
//
// A stream is one partition, a sequence is an offset + 1, and a subject is the stream's prefix and a record's key.
//
// A consumer is a queue. On each member where somebody waits at it, it has a pump: a goroutine that holds the pulls, or the
// subscribers of a push consumer, in their turn, has one Take in flight for all of them, and gives back what nobody has got.
//
// Invariants: a publish is acknowledged only when it is committed. Publishes of one connection to one stream are appended
// in their order. A request sees the earlier publishes of its connection. What JetStream has and the engine has not is
// refused by name. What is under way is bounded for each connection and for the member, and the reader waits for room.
//
// With logins, the guard decides by topic and group. The service asks it before the catalog, which knows all streams, so that a
// stream which a user may not know of is like one that is not there. Pumps go past the guard, and ask for each who waits.
//
// It must only translate: what a stream keeps and what a consumer delivers is decided behind the port.
package jetstream
