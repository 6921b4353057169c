// Package streams hosts the stream actors of one node. A stream actor runs next to a partition's leader, and serves the partition's
// queues and JetStream consumers. This package starts and stops those actors as leadership changes, and connects them to the log,
// to their persistent rows in the queue state topic, to their index caches and to dead letter topics.
//
// Invariants:
//   - A stream actor has the name of its replica and the replica's raft term as its epoch, and stops when that term ends.
//   - No actor starts before streams or queues are used in the cluster.
//   - Only the newest incarnation of a stream has its index cache open.
//   - Methods that the replica or the metadata call do not block.
//
// It must not decide about deliveries: partition/stream does. Its tests are those of package cluster, which run a whole node.
package streams
