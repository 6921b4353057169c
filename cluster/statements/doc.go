// Package statements carries out SQL on a member: it keeps streams, tables and persistent queries in the metadata, and runs the queries.
//
//	Execute → parse → bind all against a draft → for each: make topics and schemas, store the catalog → wait until it runs
//	the table changes → catalog → reconciler → Run of each query that may run; the janitor ends what is left to do
//	Query → bind → a session of package transient
//
// catalog, and what binding makes of it, decide. The engine, the reconciler and the janitor wait.
//
// Invariants:
//   - Every change of the catalog compares and sets its head, so it was decided on the catalog that it changes.
//   - A query is compiled from what is stored with it, and from nothing else: all members get the same graph, at any time.
//   - The name of an application is given once. What a query has kept is never found by another one.
//   - What is left to do (to clear away, to move a name) stands in the catalog, so any member finishes it.
//   - Nobody reads or writes through SQL what they could not with a client, and no refusal tells of a topic that they may not describe.
//
// It must not know doors, nor link a library of Avro, Protobuf or JSON Schema.
package statements
