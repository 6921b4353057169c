// Kafkapath measures the Kafka door beside kfake with SyncWrites: both acknowledge after an fsync, both are
// driven by this one franz-go client, in turns, each with a fresh process and directory. Everything that was
// acknowledged is read back and verified; a run that lost a record prints INVALID.
//
// After that each load runs once more on a member that is profiled meanwhile, through its HTTP door: its
// processor time for a million records, split into the door, actors and raft, the engine, and the runtime.
//
// The loads named "readers" are for the member alone: 1, 10 and 100 readers of one partition, of stored records and of
// the tail that a producer writes 2,000 records a second to. A record counts once for each reader; the processor time
// of a tail includes the producer's part.
package main
