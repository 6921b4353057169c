// Package definition describes the user-defined objects that the metadata stores for all nodes: an opaque body under a kind and a
// name, with its owner.
//
// It must not know what a body means.
package definition
