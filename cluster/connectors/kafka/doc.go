// Package kafka has the connectors kafka-source, which mirrors topics of another cluster, and kafka-sink, which writes to one.
//
// Invariants:
//   - A record names the clusters that it has left, and is not brought back to one of them.
//   - A group's position is translated to one behind a record that the group has read, never further.
//   - The source changes nothing in the other cluster: it joins no group and commits nothing.
//
// It must not know a member.
package kafka
