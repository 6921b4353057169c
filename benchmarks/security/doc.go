// Security measures the cost of TLS, ACLs and authentication on the Kafka listener. The subjects take turns, each on a fresh node
// and directory.
//
// produce writes at full speed with franz-go. "open" is a node without security settings. "rules" requires authentication, and
// has 1,000 users with 50 ACLs each; the producer is one of them. "tls" has TLS without authentication, and "tls+rules" has both.
// Everything is read back; a run that lost a record prints INVALID.
//
// login makes clients connect over TLS, authenticate, request the cluster id and disconnect, as fast as possible, on a node with
// those users. Client and node share the CPUs, and a SCRAM client computes far more than the node. So server_cpu_ms, for one
// authentication with its handshake, says more than logins_per_s. With PLAIN the node computes the hash instead, unless it has
// just verified that password: "PLAIN" is always the same user, "PLAIN/first" each user once.
package main
