// Package liveness tells the replicas of a node whether they can reach other nodes, so that no raft group needs heartbeats of its own.
// Monitor is a core: it counts ticks and reads no clock.
//
//	each Interval: Heartbeat ──▶ every other node ──▶ Contacts: down, unknown, or up in a session
//	a replica ends, or stops leading ──▶ Ended ──▶ in every Heartbeat until it is acknowledged ──▶ the other replicas of its group
//	Want ──▶ queue ──▶ Effects.Permit ──▶ a campaign, a transfer or a wake-up ──▶ Release
//
// A session is a period in which two nodes hear each other without a break. Both know it by the same number, and it never comes back.
//
// Invariants:
//   - where a replica ends or stops leading during a session, the other node hears of it, or sees the session end;
//   - a node is up only while it confirms that it hears this one, so a one-way cut ends the session on both sides;
//   - a node that was paused does not count that time against others;
//   - at most Permits replicas hold a permit, in the order in which they asked.
//
// Safety never depends on it: raft decides what is committed and who leads.
package liveness
