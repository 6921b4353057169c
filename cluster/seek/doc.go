// Package seek parses the ways to name an offset (start, -10, a time), and resolves them in a partition. It also defines a group's
// lag, and plans the reset of its offsets. The command line, the gateways and the metrics share it, so that they agree.
//
// It must do no I/O and read no clock: the caller passes a partition's offset range and the time.
package seek
