// Package servertest lets a benchmark's test binary act as the node under test, so that no other binary must be built.
package servertest
