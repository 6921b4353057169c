// Package host runs topologies in a process of their own, against Millstream or Apache Kafka, much like a Kafka Streams
// application.
//
//	err := host.Run(ctx, host.Config{Address: "localhost:9092"}, topo)
//
// Copies (instances) of a program share the tasks of its application through a consumer group, and take over from each other
// after a failure. State is kept in local state stores, backed by changelog topics. A Host is a topology.Querier for interactive
// queries, and forwards them to other copies if Config.Listen is set.
//
//	Host.Run → cluster/app/host: tasks and standbys → kafka.Port: records, offsets, transactions
//	                    ↕ heartbeats, task assignments
//	           assignor.Member → JoinGroup, SyncGroup, Heartbeat, LeaveGroup
//	           reporter → metrics and log lines, in a tagged field of Heartbeat
//	           control ↔ status and commands (describe, query, pause, skip, trace), in another one
//
// Invariants: it uses only the Kafka protocol to reach the cluster; it opens no listener unless configured; Close returns when
// everything that it started has stopped.
//
// It must not link raft, the log engine or gRPC, so that the programs that use it stay small.
package host
