// Package queues presents the same-named queues on a topic's partitions as one queue. It serves the in-process client and the
// gRPC gateway, and uses the types of package client:
//
//	Caller.Take   → the partition whose turn it is → nothing? → watch all → take where one is ready
//	Caller.Settle → each partition that is named
//
// On a topic with one partition, a queue is the same object as the JetStream consumer that NATS clients see.
//
// Invariants:
//   - Partition 0 is the last to get a queue and the first to lose it. So if it has the queue and another partition does not,
//     that partition was added later, and gets the queue from its first record.
//   - Every change is idempotent: repeating it completes one that failed half-way.
//   - A take returns records of one partition, and no more than were requested. Records that a partition delivers after the take
//     has ended are released, and not counted as a delivery.
//   - A change preserves the settings that the client's type cannot express, so a NATS client's consumer keeps its behaviour.
//
// The package must keep no state between calls, and start no goroutine: calls block their caller, and the broker's responses
// arrive by channel.
package queues
