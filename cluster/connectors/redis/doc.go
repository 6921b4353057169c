// Package redis has the connectors redis-source, which reads streams as a consumer group, and redis-sink, which writes streams,
// strings or hashes.
//
// Invariants: an entry is acknowledged only once it is in a topic. Keys and fields are arguments of commands, never part of their
// text.
//
// The package must not depend on a node.
package redis
