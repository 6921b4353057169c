// Package link is the transport between the nodes of a cluster. It carries raft messages between replicas, and remote messages
// ("letters" in the API) between actors.
//
//	Send → encode → the lane's queue ─▶ all queued messages as one batch ─▶ socket
//	socket ─▶ decode: each entry into its own buffer ─▶ the lane's receive window ─▶ Options.Receive
//
// A node dials every peer and only sends on that connection; it receives on the connection that the peer has dialled. A
// connection has three lanes, each with its own ordering, limit and flow control: control (votes, heartbeats, responses, remote
// messages), log (appends), and bulk (learners, old entries, snapshots).
//
// The logic is the same for every Carrier: TCP (Open), or memory with seeded faults (package mem). Over TCP, a dial starts with
// gRPC. If both sides offer framing, each lane then becomes a separate TCP connection to the same port (frame.go); otherwise it
// is a gRPC stream.
//
// A node has no link until it has joined a cluster. Until then, its port only serves bootstrap requests: see Bootstrap.
//
// Invariants:
//   - The memory per peer is bounded in bytes on both sides, whatever the number of partitions; raft's own windows are per
//     partition. The sender drops what does not fit, and reports it to Options.Lost.
//   - Messages on one lane arrive in order or not at all. Nothing from an older connection arrives after something from a newer
//     one.
//   - The bytes of an entry are not copied when sending, and are copied once when receiving. They must never change.
//   - Nothing is delivered before both sides have checked the greetings: same cluster, the intended node, compatible versions.
//     With a cluster secret, both sides first authenticate, and the connection ends when either side removes that secret.
//   - A silent peer is disconnected within seconds. A lane that is stalled by backpressure does not count as silent.
//   - A malformed message closes its connection, and never ends the process.
//   - Close returns when all goroutines of the link have exited. A link that is not opened costs nothing.
//
// It must not interpret messages, decide cluster membership, or touch process-wide state.
package link
