// Package storage opens and closes the stores of a running node: the log of all its replicas, and the state databases.
//
//	Open: log → note what a power cut or this start has lost → refuse, serve or accept lost classes → state databases
//
// Invariants: a loss is noted on the disk before the log accepts it; a node does not start on a metadata log that has lost writes,
// unless the operator accepts that.
//
// It must not know which replicas live on the node: package directory does.
package storage
