// Package leaders spreads partition leadership between nodes. Each node announces the partitions that it leads, with their leader
// epochs and in-sync replicas: all of them when a peer connects, and only changes afterwards.
//
//	a local replica gains or loses leadership → Local → 20 ms → Told to each connected node
//	a node connects → Came → Told, with all partitions
//	Told from another node → Ports.Publish: the remote leaders
//
// Clients may ask any node for a leader. A node with a replica of the partition knows the leader from raft. For other partitions
// it relies on announcements, which may briefly be stale; a node that is wrongly addressed as the leader names the current one.
//
// Invariants: a node's announcements are dropped when it disconnects; if two nodes claim a partition, the higher epoch wins.
package leaders
