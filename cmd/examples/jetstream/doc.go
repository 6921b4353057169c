// Command jetstream is a NATS program, written only with nats.go, whose server is a node that also runs a topology.
//
//	nats.go publishes orders.<country> → stream and topic "orders" ─┬→ a worker pulls, and gives one order up → "orders-failed"
//	                                                                └→ topology: count by key → bucket "totals" → nats.go reads
//
// A stream is a topic, and a subject is the stream's prefix and a record's key. So the topology needs no connector on either side:
// it reads what was published, and what it writes to the topic KV_totals is in the bucket.
package main
