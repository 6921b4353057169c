// Package programs is what package matrix links into the millstream binary: Go applications that run on the nodes or as a job, and a
// wall clock that the test can set. It is also built with release 0.3.0, so it uses only what that has.
package programs
