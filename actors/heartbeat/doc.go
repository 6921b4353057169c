// Package heartbeat is the actor of a node's liveness.Monitor. It has its own mailbox and goroutine, so a heartbeat never queues
// behind partition traffic.
//
//	timer, link, replicas → Monitor.Step → Ports: publish contacts, notify replicas, send heartbeats
//
// It must not make decisions or block.
package heartbeat
