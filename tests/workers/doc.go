// Package workers tests applications of workers on the real binary, with workers that speak the protocol directly. The tests named
// TestReleased… use the Python package of each release instead, which they take from the history. TestPublicNames… hold its names.
//
// It has only tests, which need the build tag integration.
package workers
