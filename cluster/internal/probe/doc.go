// Package probe finds out whether a node serves its clients. In each round it sends a small request through each listener, looks
// whether the listener has a slot for a new client, and whether the pools of memory serve those who wait.
//
//	Prober → dial the listener's own socket → the protocol's first request → streak → Status → /readyz, heartbeats, metrics
//
// Invariants:
//   - It dials only the address of a TCP socket that the node has open. Any other listener is judged by its slots alone.
//   - It has no credentials, and sends only what the listener answers without them.
//   - A probe is charged to no quota, and is never reported as a rejected connection.
//   - A status changes only after several rounds in a row, and each change is logged once.
//
// It must not end a connection of a client, nor decide about /healthz: a restart is no remedy for what clients do.
package probe
