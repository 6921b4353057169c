// Package placement owns the table, which says what exists in the cluster and where it lives, and the pure
// planner that decides where something new shall live, and what moves when members come and go.
//
//	controller: Assign(table, …) → command → metadata log → machine → new Table
//	directory: Diff(old, new, member) → start, stop
//	controller: Leases → who is away; MetadataReplicas, Raise, Resize → who gets which log
//	controller: Offer → Hosting → PlanTasks → who runs which task, and who stands by
//
// How many replicas a partition has:
//   - What somebody names: 1, 3 or more. Two would stop when either is away.
//   - Else what the members are told as a default. Without that, 3 with three members or more, and 1 in smaller clusters.
//   - When the default goes up, the topics of the cluster itself follow it, and so do those that were made without a number in a
//     cluster that others could join. Topics made before that do not tell whether somebody wanted one replica, and stay
//     until somebody names another number. No number goes down by itself.
//
// Invariants:
//   - A Table and everything below it is immutable; a change makes a new one that shares what did not
//     change.
//   - Equal tables give equal plans: no clock, no chance, no map order.
//   - A replica id and a (task, epoch) are given once and never again, so a Diff never has to ask what
//     happened between.
//   - A member that is away gets nothing new, and keeps what it has until somebody moves that.
//
// It must not propose, start or stop anything; it only says what should be.
package placement
