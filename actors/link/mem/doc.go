// Package mem connects nodes in one process, with simulated network faults. It uses package link, and replaces only the carrier.
//
//	link.Send → queue → Network: drop, duplicate, delay, reorder, partition → link.Options.Receive of the other node
//
// Each message is its own batch, so faults hit messages individually. They follow from the seed: the n-th message of a lane meets
// the same fault in every run. Delays use package time, so hours pass instantly in a testing/synctest bubble.
//
// Invariants: without faults, a Network behaves like the link over TCP, which package linktest checks on both; received messages
// share no memory with sent ones.
//
// It is for tests only.
package mem
