// Package assignor decides how the hosts of an application share its tasks through a consumer group.
//
//	an offer → Member.Step → JoinGroup with a Bid → the leader: Assign → SyncGroup with a Share → Member.Step → a Standing
//	heartbeats → Member.Step → offers are answered, which is the lease of the tasks
//
// Member is a pure core, and Assign a pure function around placement.PlanTasks. No host keeps anything for the group: each
// brings its last table along, so any of them can lead.
//
// Invariants: a host that has stayed in the group loses a task only after it has said that the life is over; one that was
// thrown out has no table and keeps no life; the revisions that a host sees go up, whatever generations do; an offer is
// granted only for a time that ends before the coordinator can throw its host out.
//
// It must not know the Kafka protocol, or how a task runs.
package assignor
