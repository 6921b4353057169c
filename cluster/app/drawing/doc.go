// Package drawing turns the description of a topology into boxes and edges, for the console and the command line.
//
// Invariant: the order of boxes and edges depends only on the description.
//
// It must not ask a node, or place anything.
package drawing
