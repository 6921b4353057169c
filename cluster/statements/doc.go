// Package statements executes SQL on a node: it stores streams, tables, views and persistent queries in the cluster metadata, and
// runs the queries.
//
//	Execute → parse → bind all against a draft → for each: create topics and schemas, store the catalog → wait until it runs
//	metadata changes → catalog → the reconciler actor → Run for each runnable query; the maintenance loop finishes pending work
//	Query → bind → a session of package transient
//
// The catalog and the binder make the decisions. The engine, the reconciler and the maintenance loop do the I/O.
//
// Invariants:
//   - Every catalog change is a compare-and-set on the head, so it applies only to the catalog that it was decided on.
//   - A query is compiled only from what is stored with it, so all nodes get the same graph, at any time.
//   - Nothing is stored that a node of the cluster would misread, and a query keeps its planner for as long as it keeps its state.
//   - The topic of a materialized view has only rows of its current SELECT.
//   - An application name is never reused, so a query never finds the state of another. Only one that resumes a query of a mirrored
//     cluster takes its name.
//   - Pending work (deleting state, moving a name) is recorded in the catalog, so any node can finish it.
//   - SQL gives a principal no access that it lacks as a client, and no error reveals a topic that it may not describe, except
//     that a name is taken.
//
// It must not depend on gateways, or link an Avro, Protobuf or JSON Schema library.
package statements
