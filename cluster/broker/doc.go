// Package broker is the port of intents: what clients want, whatever door they came through. It routes by the
// in-memory metadata table, checks what can be checked without asking anybody, and asks the replica or the
// controller that decides.
//
//	door → Broker.Produce → check batches, route → Append to the leader's actor → reply → door
//	door → Broker.Fetch → immutable View (memory) → else disk on the pool → else a Watch at the partition's actor, or the Bells of several
//	     below the local log start: remotelog (memory) → else the partition is pending, and its load wakes the fetch
//	door → Broker.Take → the stream's actor names offsets → their records, read on the pool → door
//
// Invariants: every done runs exactly once; no call blocks, but batches that decompress to many megabytes are checked one
// after the other; nothing here keeps a record alive; a refusal is a
// fault.Error made here or further in, never by a door.
//
// Every intent says who asks, and doors know nothing but the port: whoever decides what somebody may do or see stands
// between them, as a Port of its own. What runs inside the member asks the Broker itself.
//
// It must not decide what a replica, a group or the metadata machine decides, and it knows no wire format.
package broker
