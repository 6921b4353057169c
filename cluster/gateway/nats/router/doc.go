// Package router tracks the subscriptions to core NATS subjects, on this node and on the others, and routes messages to them.
//
//	Conn.Publish, Send ─▶ tree of filters ─▶ every subscription, and one of each queue group ─▶ Output
//	                                       ↘ once for each other node with interest ─▶ frame ═▶ Receive ─▶ its Outputs
//
// Nodes send each other their interest: every filter and queue group that has subscriptions, in full when a node connects and as
// changes afterwards. Interest, messages and notifications travel in the same frames, one frame at a time.
//
// Invariants:
//   - A subscription receives a message at most once, and the messages of one publisher in order.
//   - The publisher's node chooses which subscription of a queue group gets a message, each in the cluster with equal
//     probability.
//   - A node learns of a subscription before any message that its connection published later, so a reply finds its inbox.
//   - A message from another node goes only to local subscriptions, and is never forwarded again.
//   - A node's interest is dropped when it disconnects. The messages pending for it are bounded; the rest are dropped and
//     counted.
//   - An authenticated connection receives on an inbox only as part of a Scope, which is always local to its node.
//   - Only a node publishes advisories, and the node of an authenticated subscriber decides whether it receives one.
//   - No function of a Service except Scope.Has runs inside a call of Sender, so a service may hold its locks while it calls.
//
// The package must not store messages, know JetStream, or know how connections and nodes are reached.
package router
