// Package peers connects a node with the others of its cluster. A node that no other can join has a nil *Peers.
//
// It carries five kinds of traffic over one link:
//
//	raft messages        between the replicas of a partition (replicas.go)
//	leaders              each node announces the partitions that it leads
//	heartbeats           between all nodes, in the place of one for each raft group (liveness.go)
//	presence             to the controller, with the node's state; its response has the state of all (presence.go)
//	NATS messages        between the routers of core subjects (nats_router.go)
//
// From that response a node decides by itself to give up or claim leaderships (leader_transfer.go).
//
// Invariants: the link's callbacks never block; what they share is immutable, and published by atomic pointers; a removed node, or an
// older copy of a data directory, is never admitted.
//
// It must not forward clients' requests: package relay does.
package peers
