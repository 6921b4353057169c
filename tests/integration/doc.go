// Package integration separates the tests of `go test ./...` from those of the suites, which are built with the tag integration.
//
// A file of tests that start the binary or another server has the tag. A single slow test among fast ones calls Only. Either way a
// suite in tests/gate runs it; a test there fails if none does. Tests that start a node in their own process have the tag node
// instead, and need no suite.
//
// It is for tests only, and imports nothing of this module.
package integration
