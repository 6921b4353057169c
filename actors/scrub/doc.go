// Package scrub verifies all logs of a node in the background, so that corruption is found while the other replicas are still
// intact, and not later by a consumer or a new replica.
//
//	timer → the local replicas, from a random one → one chunk on the pool → throttle → the next chunk … → the next pass
//
// The log store verifies checksums as it reads, and its observer reports corruption. The scrubber only continues after the
// damaged range.
//
// It must not write, or read faster than Rate.
package scrub
