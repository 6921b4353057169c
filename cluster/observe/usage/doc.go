// Package usage reads the CPU time and the memory of this process. Embedded nodes share both with their program.
//
// It must keep no state and start no goroutine: a caller computes a rate from two samples.
package usage
