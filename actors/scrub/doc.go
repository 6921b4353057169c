// Package scrub reads all logs of a node in the background, so that damage is found while the other replicas are still whole, and not
// by the reader or the new replica that needs the bytes one day.
//
//	timer → the replicas here, from a random one on → a chunk on the pool → rest → the next chunk … → the next pass
//
// The store verifies what it reads, and whoever watches it reports damage: the scrubber only goes on behind it.
//
// It must not write, and never reads faster than Rate.
package scrub
