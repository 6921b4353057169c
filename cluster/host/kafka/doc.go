// Package kafka is the cluster as a host of applications sees it from outside: topics, records, positions and transactions of
// cluster/app/host.Port, over the Kafka protocol. It serves Apache Kafka, what speaks its protocol, and Millstream's Kafka door.
//
//	a call → a goroutine of the port → the leader's or the coordinator's connection → again where that may help → done
//	Fetch   → the leader's poller: the waiting fetches share a few long polls → whole batches, without what was aborted
//	Produce → a real producer and its sequence are stamped in → the leader's sender: what waits leaves in one request
//
// Invariants: done runs exactly once; a fetch is answered without batches only where there are none to read; a batch that is
// sent again carries the same producer and sequence; the connections to a broker are limited, however many tasks there are;
// Close returns when no goroutine of the port is left.
//
// It must not know where tasks live or who is in a group: Config.Credentials says that.
package kafka
