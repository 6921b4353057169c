// Package metadata is a node's access to the cluster's metadata: it publishes the table, waits for it, and asks the controller for changes.
//
//	the metadata replica applies a command → Publish: store the table → the node follows it → waiters wake
//	Define → the controller, on any node → its log → wait until the local table has that version
//
// Invariants: the table's version never goes back; a change that returns nil is in the local table, or for AskController in the
// controller's; every wait ends with its context.
//
// It must not decide what a valid change is: the controller and partition/machine/meta do.
package metadata
