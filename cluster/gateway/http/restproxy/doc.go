// Package restproxy is the routes of Confluent's REST proxy: v2 for records and consumers, v3 for administration and records.
//
//	request → exchange.Call → the guarded port, or a client of it, as who asks → Confluent's JSON
//	GET …/records → instance → client.Group or client.Consumer → queue → answer → only then out of the queue
//
// Invariants:
//   - An instance lives in the memory of one member, and only who made it may use it.
//   - A record leaves the queue of an instance when the answer that has it is written. The position of a partition is its first
//     record in the queue, so none is lost with a client that has gone.
//   - Positions are committed by themselves only when the client has come back for more, or says that it is done.
//   - The records of a request of v2 are all read and encoded before the first is produced.
//
// It must know no language of schemas: who embeds a member links those that it names.
package restproxy
