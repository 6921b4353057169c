// Package reconcile keeps the goroutines of a node in line with definitions in the metadata, such as SQL queries.
//
//	the metadata changes, or a run ends → the actor → Config.Desired, on the pool → planRuns → cancel and start runs
//
// Invariants: a name has at most one run at a time. Each pass compares the whole desired state with the whole actual state, so a new
// incarnation of the actor needs no history, and runs continue while it restarts.
//
// The reconciler of package jobs starts no runs, and shares only Restarts and TellChanges.
//
// It must not know what a definition means.
package reconcile
