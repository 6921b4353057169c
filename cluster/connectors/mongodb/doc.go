// Package mongodb has the connectors mongodb-source, which copies collections and then follows their change stream (change data
// capture), and mongodb-sink, which replaces and deletes documents by _id.
//
// Invariants:
//   - The source copies nothing until the start of its change stream is durable, so every change of a copied document follows the
//     copy.
//   - An event that changes a collection without events for its documents is stored in the source offset before the stream passes
//     it.
//   - The sink's writes are idempotent.
//
// The package must not let a URI name a file, a socket, or an authentication mechanism that uses the environment or another
// service.
package mongodb
