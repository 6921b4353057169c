// Package queues makes one queue of a topic out of the queues of that name on its partitions. It stands behind the client in the
// process and behind the gRPC door, and speaks the words of package client:
//
//	Caller.Take   → the partition whose turn it is → nothing? → watch all → take where one is ready
//	Caller.Settle → each partition that is named
//
// On a topic of one partition it is the very consumer that NATS clients see.
//
// Invariants:
//   - Partition 0 is the last to get a queue and the first to lose it. So where it has the queue and another has not, that one
//     was added later, and gets the queue from its first record.
//   - Every change can be repeated: one that failed half-way is completed by that.
//   - A take returns records of one partition, and no more than were asked for. What a partition hands out when the take is over
//     is given back, and not counted as a delivery.
//   - A change keeps what the client's settings have no word for, so a consumer of a NATS client stays what it is.
//
// It must keep nothing between calls, and start no goroutine: calls block their caller, and answers of the port come by channel.
package queues
