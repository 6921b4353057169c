// Package server runs kfake as a peer, in a process that tests/harness starts.
//
// Invariant: it listens on loopback.
//
// It must not measure.
package server
