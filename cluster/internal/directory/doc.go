// Package directory keeps the replicas that live on a node in step with the metadata, and finds them for the rest of the node.
//
//	a new table → Changed: publish the new Residents → stop the replicas that left → start those that came
//	a replica leads for a term → the controller, or the waker of its coordinators, lives as long
//	a replica ends by damage, and has no peers → a read-only actor serves what is left of its log
//
// Invariants: only the metadata replica's actor changes the Residents; readers take an immutable set by an atomic pointer, and never
// wait; the store knows which logs are alive before their replicas start.
//
// It must not decide where a replica lives, and must not talk to other nodes but through Peers.
package directory
