// Package own is what the requests have in common that a node makes on its own behalf: their caller, their deadline, and the way
// to wait for a replica's reply.
//
// It must not hold state.
package own
