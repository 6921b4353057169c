// Taskmoves measures applications on three members of one machine: how long tasks stand still when they move, what it costs to
// restore and to ask through another member, and what three members with a part of a core each reach beside one.
//
//	a record for each task, every 10 ms ─▶ host ✕ killed | ends its run | comes back ─▶ the longest time between two outputs
//
// The members are this program, started again: each runs what it is told over a port on loopback.
package main
