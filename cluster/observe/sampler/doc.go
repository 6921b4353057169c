// Package sampler collects the inputs of the live feed: this node's own report, and those of the other nodes. Package live turns
// them into rates and lags.
//
//	replicas, groups, applications, connectors → live.Part ┐
//	other nodes → fanout → live.Part                       ┴→ live.Core → live.State
//
// Invariants:
//   - A sample waits for no node longer than sampleTimeout. A late response goes into the next sample.
//   - Without a viewer, a node with an HTTP listener takes one sample in ten seconds for the history; other nodes have no timer.
//   - Sampling wakes no group and no replica: it reads published views and the state machines of logs. Share groups are the
//     exception: only their queues know their lag.
//
// It must not check permissions: the gateway does. Its tests are those of the feed's routes, which run a whole node.
package sampler
