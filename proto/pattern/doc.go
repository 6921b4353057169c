// Package pattern tells how large a regular expression of a client is, before it is compiled: a thousand bytes with repetitions
// may take hundreds of megabytes. Who has no tighter bound compiles within a Budget.
//
// It must not know what a pattern is for.
package pattern
