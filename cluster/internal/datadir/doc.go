// Package datadir knows the layout of a data directory, and takes its lock. Running nodes and offline tools share it.
//
//	member    the node's identity (package membership)
//	lock      held by one process; it also names the HTTP listener
//	log/      the logs of all replicas
//	state/    what can be made again from the logs
//	tiering/  files about tiered storage
//
// It must not open a store.
package datadir
