// Package integration keeps single tests out of `go test ./...`, where a build tag would take their whole file.
//
// A test that calls Slow runs with the tag node, which every run of the gate sets. A test that calls Only runs with the tag integration,
// in a suite of tests/gate; a test there fails if no suite runs it. CONTRIBUTING.md says which test gets which.
//
// It is for tests only, and imports nothing of this module.
package integration
