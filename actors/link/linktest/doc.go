// Package linktest is the conformance suite of link.Link. Every implementation runs it, over TCP and in memory.
//
//	Run(t, ground) → nodes on that transport → deliveries, losses, connects and disconnects
//
// It must not inspect a link's internals, or sleep: it waits for the events that nodes have received.
package linktest
