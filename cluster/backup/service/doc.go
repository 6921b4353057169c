// Package service runs backups and topic restores in a node. The node that takes a request coordinates it, and every node does
// its own share in a session:
//
//	backup    begin → hold → take → upload → poll … → the manifest → end
//	restore   begin → a topic that does not run → download → poll … → its queues → the topic starts → end
//
// Invariants:
//   - No node gets take before all have answered hold, so there is an instant at which no log takes appends.
//   - A session ends when its coordinator is silent. That removes its pins, and fails the attempt.
//   - A node has at most one session of each kind.
//   - The schedule has no state outside the metadata.
//
// It must not authorize. Callers that act for a client check its ACLs, and Service.Permit.
package service
