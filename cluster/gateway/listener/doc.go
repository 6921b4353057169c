// Package listener is the accept path that all gateways share: which addresses a node may listen on, the connection limit, TLS,
// authentication and quotas.
//
//	Door.Open → accept → limit → TLS (Security.Secure) → Authenticator → Admit → the gateway's protocol, with Quotas
//
// Kafka, NATS and PostgreSQL authenticate a connection once. gRPC and HTTP carry credentials in each request, and keep a Session
// for each connection.
//
// Invariants:
//   - Without Anywhere, only this machine can reach a listener.
//   - A connection's slot is free again once the connection has been closed, however often.
//   - At the connection limit, no user or address keeps more slots than another that asks for one.
//   - On a congested node, clients get the CPU in turns, and the node's own work waits for only a few of them.
//   - Pending (unauthenticated) connections are bounded in number and in time, and take no slot of authenticated ones.
//   - A Session checks each set of credentials once, one at a time; later requests only check that the result is still valid.
//   - A Session stops being pending with its first authentication, and is closed some seconds after the last one has expired.
//   - Neither a password nor a token is kept, or is part of an error.
//
// It must not know a protocol, nor decide about authorization.
package listener
