// Package link connects the members of a cluster: it carries the messages of raft between replicas, and letters between
// actors.
//
//	Send → encode → queue of the lane ─▶ everything that waits, one batch ─▶ socket
//	socket ─▶ decode: each entry in a buffer of its own ─▶ window of the lane ─▶ Options.Receive
//
// A member dials every peer and only sends on that connection; what it hears comes on the one that the peer made. A
// connection has three lanes, each with an order, a limit and a flow control of its own: control (votes, heartbeats, answers,
// letters), log (appends), bulk (learners, old entries, snapshots).
//
// The core here is the same for every Carrier: TCP (Open), or memory with faults from a seed (package mem). Over TCP a dial begins
// with gRPC. Where both sides offer framing, each lane then is a TCP connection of its own to the same port (frame.go); else it
// is a stream of gRPC.
//
// Before a member belongs to a cluster it has no link. Its port only answers first contacts then: see Porch.
//
// Invariants:
//   - What a peer costs is bounded in bytes on both sides, whatever the number of partitions: raft's own windows are one
//     for each partition. What does not fit is dropped where it is sent, and Options.Lost hears of it.
//   - Messages of one lane arrive in the order in which they were sent, or not at all. Nothing of an older connection
//     arrives after something of a newer one.
//   - The bytes of an entry are not copied on the way to the carrier, and once on the way in. They must never change.
//   - Nobody is heard before both sides have greeted: same cluster, the member that was meant, versions that fit. With a
//     secret both sides prove first that they have it, and the connection ends when a side does not know that secret any more.
//   - A peer that falls silent is given up within seconds. A lane that stands still because its window is full is not silent.
//   - A message that cannot be read costs its connection, never the process.
//   - Close returns when no goroutine of the link is left. A link that is not opened costs nothing.
//
// It must not know what a message means, decide who is a member, or touch what belongs to the whole process.
package link
