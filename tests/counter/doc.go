// Package counter is a small application of virtual actors, for the tests of everything that calls them.
//
// It is for tests only.
package counter
