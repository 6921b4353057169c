// Package servertest lets the binary of a benchmark's test be the member that it measures: nothing needs to be built.
package servertest
