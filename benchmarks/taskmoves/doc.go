// Taskmoves measures applications on three nodes of one machine: how long tasks stall when they move, the cost of restoring and
// querying through another node, and the throughput of three nodes against one, each limited to part of a core.
//
//	a record for each task, every 10 ms ─▶ host ✕ killed | ends its run | comes back ─▶ the longest time between two outputs
//
// The nodes are child processes of this program, controlled by RPC on loopback.
package main
