// Package dataflow turns a relational plan into a topology that keeps the plan's result up to date.
//
//	rel.Plan → NewView or NewPush → Query (stored as JSON) → Compile → topology
//
// Each node becomes a flow: a stream of changes, with what is known about its keys and partitions. Package internal/operator has the
// operators, and explains why any interleaving of partitions gives the same result.
//
// Invariants:
//   - A view equals its SELECT once it has caught up, late and expired rows aside. A change that cannot be applied as a whole stops it.
//   - A Query compiles to the same stores, topics and bytes in every build. A change to any of them needs a new Layout, unless it
//     keeps the existing state and waits for Cluster.Upgraded, as in growth.go and table_records.go.
//   - No sub-topology feeds itself, unless one of ksqlDB's statements looks a table up twice.
//
// The DSL is instantiated for (source.Key, row.Row). No exported type may refer to a generic stream or store, because each package that
// names such a type compiles the DSL again.
package dataflow
