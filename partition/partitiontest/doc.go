// Package partitiontest runs replicas of one partition in one loop from one seed, on the engine's store in
// memory, and judges what clients saw.
//
//	seed → Cluster{hosts, network, clients, faults} → one event at a time in virtual time → history → checkers
//
// From the root of the module:
//
//	go test ./partition/partitiontest -seeds 1000                       more seeds
//	go test ./partition/partitiontest -run 'TestSeeds$' -seed 42 -v     one again
//
// A mover stands for the controller of a cluster: it asks for other replicas, starts new ones, and replaces those that lost
// their disk or came back with an older copy of it. Properties are named P1 to P16 in what the checkers say.
//
// With Options.Tier, leaders run package offload against an object store in memory: -run TestTieredSeeds -tier-seeds 1000.
//
// Transactions are a run of several such partitions in one loop: one has the rows of coordinators, producers write to the others.
// Its properties are T1 to T8.
//
//	go test ./partition/partitiontest -run TestTransactionSeeds -txn-seeds 1000
//
// Invariants: the same seed gives the same trace hash; every checker has a switch that breaks what it checks,
// and a test that the break is seen.
//
// It must be imported by tests only.
package partitiontest
