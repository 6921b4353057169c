// Package seek reads how people write a place in a log (start, -10, a time), and finds the offset that it means in a partition. The
// command line and the HTTP API share it.
//
// It must not ask anybody: it is told what a partition holds, and what time it is.
package seek
