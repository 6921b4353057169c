// Package smoke has the tests of go test ./... that start the real binary: the README's commands, kill -9 under load, and one record
// through each protocol, a materialized view, a connector and a virtual actor.
//
// Invariants: no file has a build tag, and no test needs root, a network beyond loopback, or a program other than Go and bash. The
// binary is built with the flags of the caller, so it reuses the packages that go run ./cmd/millstream has compiled.
//
// Thorough tests of each feature belong to its own package or to a suite: what is added here slows down everybody's go test ./....
package smoke
