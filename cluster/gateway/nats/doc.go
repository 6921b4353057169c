// Package nats is the gateway for the NATS client protocol. It owns the connections and bounds their resources.
//
//	socket → reader → nats.Parse → router → the output of each subscriber → its writer → socket
//	                             ↘ Service, which responds through the router
//
// A connection has a reader and a writer goroutine. Everything that one socket read returns is routed and offered to the service;
// then each writer with new output is woken once. An idle connection holds one small buffer, and wakes for a ping every two
// minutes. TLS and authentication come before both goroutines, after a minimal INFO. ACLs decide access to core NATS subjects;
// the service authorizes what it handles.
//
// A WebSocket connection begins with TLS and the HTTP upgrade instead, and then is the same inside its frames. Both kinds share the
// slots and the memory.
//
// Invariants:
//   - Nothing waits for a client that does not read. Such a slow consumer is disconnected when too much output is pending for it,
//     when it reads nothing for a while, or when memory is short and it has kept the most (see memory.go).
//   - Malformed input closes its connection, after an -ERR with the reason.
//   - A publish to a subject that is not literal reaches subscriptions as in nats-server, but no stream.
//   - When the listener closes, reading stops, then the service ends, then pending output is written.
//   - A browser's page connects only if its origin is listed, and no WebSocket client is told a TCP address.
//   - Nothing of a CONNECT is logged.
//   - On a listener with authentication, only one CONNECT is read before authentication, and a connection is closed when its
//     credentials stop being valid.
//   - A response to an authenticated connection reaches only that connection, whatever its reply subject is.
//
// The package must not know the subscriptions, or what a JetStream request means.
package nats
