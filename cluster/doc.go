// Package cluster is a member: its configuration, and the one place where the parts meet.
//
//	Start: lock → member file → HTTP door → engine → metadata replica → table → replicas → Kafka door
//	table changes → directory: what lives here is activated, what does not is stopped
//	a replica leads for a term → directory: who decides by its log lives as long
//	Close: Kafka door → tasks → replicas → metadata replica → engine → HTTP door → lock
//
// The package has the configuration, the public methods, the start (start.go), the wiring (open.go) and the stop (stop.go). Each part
// is a package below internal that gets only what it needs, and none imports this package.
//
// Invariants: nothing global is touched, so several members may live in one process; no goroutine outlives
// Close; every wait in Start ends with its context.
//
// It must not decide: what a topic, a replica or a task does is decided further down.
package cluster
