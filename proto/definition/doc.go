// Package definition is what users define and the metadata keeps for all members: a body that the metadata does not read, under a kind
// and a name, with its owner.
//
// It must not know what a body means.
package definition
