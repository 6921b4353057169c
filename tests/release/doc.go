// Package release tests what cmd/release makes, as users install it: the archive, the Debian package with dpkg, and the image. That
// takes some time and wants root, so it needs an option:
//
//	go test -tags integration ./tests/release -args -release
//
// Invariant: the machine stays as it is. What is installed and run has mounts, processes and a network of its own, and writes to memory.
//
// It must not have anything but tests.
package release
