// Package listeners opens, serves and closes the client listeners of a node: Kafka, gRPC, NATS, HTTP and PostgreSQL.
//
// It gives each gateway its share of the memory, its limit of connections, its security, its metrics and a probe. The node adds the
// services behind it.
//
// Invariants: clients reach a port only through the authorizer (JetStream also has one without, for its own bookkeeping); a socket that
// the embedding program has given is closed with the node, also after a failed start;
// Close and CloseHTTP return when the gateways have.
//
// It must not know a protocol: the packages of cluster/gateway do.
package listeners
