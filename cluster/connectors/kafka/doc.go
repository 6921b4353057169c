// Package kafka has the connectors kafka-source, which mirrors topics of another cluster, and kafka-sink, which writes to one.
//
// Invariants:
//   - A record names the clusters that it was copied from, and is never copied back to one of them.
//   - A consumer group's committed offset is translated to just after a record that the group has read, never further.
//   - The source changes nothing in the other cluster: it joins no group and commits nothing.
//
// The package must not depend on a node.
package kafka
