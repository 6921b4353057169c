// Package jetstream implements the JetStream API on a node. It is the router.Service of the NATS gateway.
//
//	publish to a stream's subject → one batch for each socket read → Port.Produce or Streams.Publish → {"stream","seq"}
//	$JS.API.>                     → one goroutine for each request  → broker requests                → JSON
//	$JS.ACK.>, $JS.FC.>, pulls    → consumers                       → Streams.Take and Settle        → messages
//
// A stream is one partition, a sequence is an offset + 1, and a subject is the stream's prefix and a record's key.
//
// A consumer is a queue. On each node where clients wait for it, it has a pump: a goroutine that serves the pull requests, or the
// subscribers of a push consumer, in turn. The pump has one Take in flight for all of them, and releases the records that reach
// no client.
//
// Invariants: a publish is acknowledged only when it is committed. Publishes of one connection to one stream are appended in
// order. A request sees the earlier publishes of its connection. A JetStream feature that the engine lacks is rejected by name.
// Work in flight is bounded per connection and per node, and the reader waits for room (backpressure).
//
// With authentication, the authorizer decides by topic and group. The service consults it before the catalog, which knows all
// streams, so a stream that a user may not describe looks like one that does not exist. Pumps bypass the authorizer in their
// broker calls, and check the ACLs of each waiting client instead.
//
// The package must only translate: the broker decides what a stream keeps and what a consumer delivers.
package jetstream
