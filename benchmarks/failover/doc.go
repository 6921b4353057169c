// Failover measures how long writers stand still when the leader of their partition goes, in a cluster of three members on
// one machine, how fast replicas are copied, and what the members cost while nothing happens.
//
//	a writer, one record at a time ─▶ leader ✕ killed | stopped | frozen | told to hand on ─▶ the longest time between two answers
//
// Each round begins with all three members in sync. The longest time between two answers around the moment is what the
// client's user sees, with all pauses that the client makes by itself.
package main
