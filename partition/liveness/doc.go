// Package liveness is the failure detector of a node. It reports to the node's replicas which other nodes are reachable, so that
// no raft group needs its own heartbeats. Monitor is a core: it counts ticks and reads no clock.
//
//	each Interval: Heartbeat ──▶ every other node ──▶ Contacts: down, unknown, or up in a session
//	a replica ends, or stops leading ──▶ Ended ──▶ in every Heartbeat until it is acknowledged ──▶ the other replicas of its group
//	Want ──▶ queue ──▶ Effects.Permit ──▶ a campaign, a transfer or a wake-up ──▶ Release
//
// A session is a period in which two nodes receive each other's heartbeats without a break. Both identify it by the same number,
// which is never reused.
//
// Invariants:
//   - if a replica stops, or stops leading, during a session, the other node is notified or sees the session end;
//   - a node is up only while it confirms this node's heartbeats, so a one-way network failure ends the session on both sides;
//   - a node that was paused does not count that time against others;
//   - at most Permits replicas hold a permit, in the order in which they asked.
//
// Safety never depends on it: raft decides what is committed and who leads.
package liveness
