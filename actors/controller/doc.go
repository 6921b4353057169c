// Package controller is the shell of the only decider of the cluster's metadata. It lives beside the leader
// of the metadata log, with that leader's term as its epoch, and ends with the term: whoever waits for it then is
// refused, which Refusal turns into what clients know.
//
//	CreateTopics, … → meta.Policy (newest table) → commands → Propose → metadata log → applied
//	→ table published → answer
//
// The decisions are partition/machine/meta's; the shell carries them out. It does not wait for one request
// before it decides the next: where two meet, the machine takes the one that comes first in the log and
// refuses the other.
//
// Where others can join the cluster, it also has a beat of its own:
//
//	Here, each second → leases → MarkMember, when somebody goes or comes
//	table, beats → placement.PlanBalance → moves, leader transfers; a member that has left is removed
//	table, members → placement.Schedule → ChangeReplicas → the leader of that log → ReplicasMoved
//	OfferTasks, twice a second → placement.Hosting → placement.PlanTasks → ChangeApp
//
// All that it does by itself follows from the table and from what members say, so the next controller goes on where this
// one ended. A member that nobody can join has no beat.
//
// Invariants: a request is answered once, when each of its changes was applied and the table that holds
// them is published, or was refused; a producer id is handed out once in the life of a cluster, because a
// block belongs to who allocated it through the log; what is in flight is bounded; nothing is proposed that a
// registered member could not read; nobody is marked away before this controller has listened for a full lease.
//
// It must not keep metadata of its own (the table is the truth), and never block.
package controller
