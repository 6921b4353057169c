// Package workers tests applications of workers on the real binary, with workers that speak the protocol directly.
//
// It has only tests, which need the build tag integration.
package workers
