// Package heartbeat is the shell of a node's liveness.Monitor. It has a mailbox and a goroutine of its own, so a heartbeat never waits
// behind the messages of partitions.
//
//	timer, link, replicas → Monitor.Step → Ports: publish contacts, tell replicas, send heartbeats
//
// It must not decide anything, and never block.
package heartbeat
