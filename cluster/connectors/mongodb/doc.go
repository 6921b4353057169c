// Package mongodb has the connectors mongodb-source, which copies collections and then follows their change stream, and mongodb-sink,
// which replaces and deletes documents by _id.
//
// Invariants:
//   - The source copies nothing before the place where its stream begins is durable, so every change of a copied document follows.
//   - What changes a collection without events for its documents is in the position before the stream is past it.
//   - Whatever the sink does for a record, it can do again with the same outcome.
//
// It must not let a URI name a file, a socket or a way to log in that asks the environment or another service.
package mongodb
