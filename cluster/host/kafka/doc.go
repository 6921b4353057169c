// Package kafka implements cluster/app/host.Port over the Kafka protocol: topics, records, committed offsets and transactions for
// a host outside the cluster. It works with Apache Kafka, compatible brokers, and Millstream's Kafka gateway.
//
//	a call → a goroutine of the port → the leader's or the coordinator's connection → retry if retryable → done
//	Fetch   → the leader's poller: the waiting fetches share a few long polls → complete batches, without aborted records
//	Produce → stamp the real producer id and sequence → the leader's sender: queued batches share one request
//
// Invariants: done runs exactly once; a fetch returns no batches only if there are none to read; a retried batch has the same
// producer id and sequence; the connections to a broker are limited, however many tasks there are; Close returns when the port's
// goroutines have exited.
//
// It must not know about task placement or group membership: Config.Credentials supplies that.
package kafka
