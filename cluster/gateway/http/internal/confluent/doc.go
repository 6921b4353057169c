// Package confluent is what the schema registry, ksqlDB and Kafka Connect APIs share beyond the router: how they read a request body,
// and how they report the router's own errors. Its errors are *schema.Error, which has a status and a message but no fault code; each
// API converts that to its own error format.
//
// Invariant: a body has at most MaxBodyBytes, and counts against the node's memory for requests.
//
// It must not know any route.
package confluent
