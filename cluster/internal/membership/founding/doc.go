// Package founding decides how a new node enters a cluster: it waits, founds (bootstraps) a cluster, or joins one.
//
//	the response of each join address → Decide → wait │ found │ join
//
// The node at the first address founds the cluster, once all addresses have responded that they are new, have the same join list,
// and see the same nodes at those addresses. A node that has data responds with its cluster, and the new node joins that.
//
// Invariant: among new nodes with the same list, at most one founds a cluster, despite lost messages, restarts and wiped disks.
// So a node that has lost its data never founds a second cluster, but waits for the other nodes.
//
// It must not send requests: it is a pure function from responses to a decision.
package founding
