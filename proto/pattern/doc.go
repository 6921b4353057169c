// Package pattern estimates the size of a client's regular expression before it is compiled, since a thousand bytes with
// repetitions may take hundreds of megabytes. Callers without a tighter bound compile within a Budget.
//
// It must not know what a pattern is for.
package pattern
