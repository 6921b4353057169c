// Package mirror is the contract between a node and the connector that mirrors another cluster, and has what both report to users.
//
//	the other cluster ⇄ the plugin (Reporter, Operator) ⇄ Target ⇄ the broker
//
// A mirror is a source connector whose plugin writes through a Target instead of returning records, so that each record keeps its
// offset. docs/design/mirrors.md has the reasons.
//
// Invariants:
//   - Only its mirror appends to a topic until the topic is promoted, and never afterwards.
//   - A partition's end offset is the mirror's position in it. Nothing else says what has been copied.
//   - Nothing in the other cluster changes, except for a topic that was promoted with Reverse.
//
// It must not know a node or a client library.
package mirror
