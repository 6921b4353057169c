// Package mailbox owns the names, limits and stored formats of virtual actors: what tasks, callers and tools must agree on.
//
//	caller, input stream, actor or timer → Message in Topic → task → rows in StateStore and SystemStore, Reply in RepliesTopic
//
// Both topics of a type are keyed by the actor's id and have the same partition count, so a reply is in the partition of its request.
// Tasks write them in transactions: read them with read_committed.
//
// In all formats, numbers are signed varints, strings are prefixed with their length, and times are Unix milliseconds.
//
// It must not know topologies or do I/O.
package mailbox
