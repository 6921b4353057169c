// Package memory divides a node's memory into shares, and reports who holds what.
//
//	limit, settings → Divide → Plan → New → Budget: a pool for each share that clients compete for
//
// Invariants: an explicit setting is never changed; a default is lowered only if the limit has no room for it; Divide is pure.
//
// It must not change what belongs to the process, such as Go's memory limit: only the binary does that.
package memory
