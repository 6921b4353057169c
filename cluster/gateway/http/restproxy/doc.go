// Package restproxy serves the API of Confluent's REST Proxy: v2 for records and consumers, v3 for administration and records.
//
//	request → router.Call → the guarded port, or a client of it, as the caller → Confluent's JSON
//	GET …/records → instance → client.Group or client.Consumer → queue → response → only then removed from the queue
//
// Invariants:
//   - A consumer instance lives in the memory of one node, and only the principal that created it may use it.
//   - A record leaves an instance's queue when its response has been written. A partition's offset to commit is that of its first
//     queued record, so no record is lost when a client disconnects.
//   - Offsets are committed automatically only when the client polls again, or says that it is done.
//   - All records of a v2 request are read and encoded before the first is produced.
//
// It must not import a schema language: a program that embeds a node links only those that it names.
package restproxy
