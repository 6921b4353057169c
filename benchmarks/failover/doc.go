// Failover measures how long producers stall when the leader of their partition fails, in a cluster of three nodes on one
// machine. It also measures how fast replicas are copied, and the CPU use of idle nodes.
//
//	a producer, one record at a time ─▶ leader ✕ killed | stopped | frozen | transferred ─▶ the longest gap between two acks
//
// Each round begins with all three nodes in sync. The longest gap between two acknowledgements around the failure is what an
// application sees, including the client's own backoff.
package main
