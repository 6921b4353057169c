// Package membership makes a data directory a node of a cluster. It stores the node's identity, and lets a new node found
// (bootstrap) a cluster or join one.
//
//	Open → Begin (counts the start) → Settle ─▶ already in a cluster, or no join addresses: returns at once
//	                                         └▶ new: query all addresses → founding.Decide → wait, found, or join
//
// Invariants:
//   - A start is counted before anything else in the directory is opened, so an older copy of the directory is detected.
//   - A directory belongs to one cluster permanently, and records that in one durable step. Only a recovery changes the cluster.
//   - A node with join addresses never founds a cluster alone.
//
// It must not know the controller: the caller supplies the function that admits other nodes.
package membership
