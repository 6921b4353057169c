// Package host runs topologies in a process of their own, against a Millstream server or Apache Kafka.
//
//	err := host.Run(ctx, host.Config{Address: "localhost:9092"}, topo)
//
// Copies of a program share the tasks of its application, and take over from each other. State lies in local databases and
// in changelog topics. A Host is a topology.Querier, and asks the other copies where Config.Listen is set.
//
//	Host.Run → cluster/app/host: tasks and standbys → kafka.Port: records, positions, transactions
//	                    ↕ offers, tables
//	           assignor.Member → JoinGroup, SyncGroup, Heartbeat, LeaveGroup
//	           teller → figures and log lines, in a tagged field of Heartbeat
//
// Invariants: it speaks only the Kafka protocol; it listens only where it is told to; Close returns when all that it has
// started has ended.
//
// It must link neither raft, nor the log engine, nor gRPC: the programs that use it are small.
package host
