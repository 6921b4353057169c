// Package status says how a node is: its health and readiness, notes for an operator, known damage, its metrics, the report in its
// heartbeats, and its responses to the fan-out requests of other nodes.
//
// A Reporter exists before anything else, because the HTTP listener answers during the start. It learns of the node in two steps:
//
//	New        the stage of the start, a slow disk
//	Attach     the stores, the replicas and the peers: enough for heartbeats
//	SetReady   the services: everything
//
// Invariant: only Unready and the metrics of tiered storage may wait, and both have a deadline. A hung disk must not hide itself.
//
// It must not change anything, nor judge the cluster: package health does.
package status
