// Package pattern tells how large a regular expression of a client is, before it is compiled: a thousand bytes with repetitions
// may take hundreds of megabytes.
//
// It must not know what a pattern is for, nor how large one may be.
package pattern
