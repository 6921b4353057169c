// Package lease is the node's side of the task lease. It decides when a node sends the controller a heartbeat for an
// application or a connector, and until when the node may run the tasks that the metadata table places on it. The
// controller's side is placement.Hosting.
//
//	Heartbeat → Request → controller → Response → Handle ─┐
//	metadata table → Observe ─────────────────────────────┴→ Valid, Expiry
//
// A heartbeat (placement.Offer) carries the node's whole state, so a lost one needs no repair. An accepted heartbeat
// renews the lease for placement.HostTrust from the time at which it was sent. The controller reassigns the tasks only
// placement.HostLease after it received the last heartbeat, so the node stops before another node starts.
//
// Invariants:
//   - At most one heartbeat is in flight. A response to any other heartbeat is ignored.
//   - A renewal counts only once the node's table is as new as the revision in the response. An older table could still
//     list tasks that have moved.
//   - A standalone node, which no other node can join, needs no lease and sends a heartbeat only when its state changes.
//
// The lease keeps a task from running on two nodes at once under these assumptions. Where they fail, the task's epoch
// fences the writes of the former owner.
//   - One controller receives one node's heartbeats in the order in which they were sent.
//   - The margin of HostLease over HostTrust covers both the difference in clock rates and the time for which a deposed
//     controller still responds after its successor has started.
//   - A node that is reported as down has no process, and a paused node checks its lease before it resumes work.
//
// The package is a pure core. It must not read a clock, send a message or know what a task does.
package lease
