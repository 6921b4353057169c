// Package seek parses the ways to name an offset (start, -10, a time), and resolves them in a partition. The command line and the
// HTTP API share it.
//
// It must do no I/O and read no clock: the caller passes a partition's offset range and the time.
package seek
