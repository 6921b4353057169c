// Package assignor decides how the hosts of an application share its tasks through a consumer group.
//
//	an offer → Member.Step → JoinGroup with a Bid → the leader: Assign → SyncGroup with a Share → Member.Step → a Standing
//	heartbeats → Member.Step → responses to offers, which renew the lease on the tasks
//
// Member is a pure core, and Assign is a pure function around placement.PlanTasks. No host stores state for the group: each sends
// its last task table when it joins, so any of them can be the leader.
//
// Invariants: a host that stays in the group loses a task only after it has reported the end of the task attempt; an evicted host
// has no table and runs no task; the revisions that a host sees increase, even if generations restart; a lease ends before the
// coordinator can evict its host.
//
// It must not know the Kafka protocol, or how a task runs.
package assignor
