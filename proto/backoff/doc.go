// Package backoff is the one retry policy of this module: exponential delays with an upper bound and optional jitter.
//
// Without jitter, Delay and Next are pure, so cores may call them. Sleep, Wait and Retry block, so actors must not. A Yielder
// backs off from yielding the CPU.
//
// It must not import anything of this module.
package backoff
