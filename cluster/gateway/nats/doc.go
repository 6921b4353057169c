// Package nats is the door of the NATS client protocol: it owns connections, and what they may cost.
//
//	socket → reader → nats.Parse → router → the output of each who listens → its writer → socket
//	                             ↘ Service, which answers through the router
//
// A connection has a reader and a writer. All that one read has brought is routed and offered to the service; then each
// writer that got something is woken once. An idle connection holds one small buffer, and is woken for a ping every two
// minutes. TLS and the login come before both, after an INFO that tells little. Rules decide about plain subjects; what the
// service takes is for it to decide.
//
// Invariants:
//   - Nobody waits for a client that does not read. It is ended when too much waits for it, when it takes nothing for a
//     while, or when too much waits for all and most of it for this one.
//   - What cannot be read costs its connection, and an -ERR says why before that closes.
//   - A publish to what is no literal subject reaches subscriptions as at nats-server, and no stream.
//   - When the door closes nothing more is read, then the service ends, then what waits is written.
//   - Nothing of a CONNECT is logged.
//   - At a door with logins nothing but one CONNECT is read before the login, and a connection ends with its login.
//   - An answer to a connection with a login reaches that connection alone, whatever its reply subject is.
//
// It must not know who listens, or what a request of JetStream means.
package nats
