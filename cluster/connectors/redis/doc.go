// Package redis has the connectors redis-source, which reads streams as a consumer group, and redis-sink, which writes streams,
// strings or hashes.
//
// Invariants: an entry is acknowledged only when a topic has it. Keys and fields are arguments of commands, never their text.
//
// It must not know a member.
package redis
