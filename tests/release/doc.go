// Package release tests what cmd/release makes, as users install it: the archive, the Debian package with dpkg, and the image.
// That takes some time and needs root, so it needs an option:
//
//	go test -tags integration ./tests/release -args -release
//
// Invariant: the machine is not changed. Installed programs run in their own mount, PID and network namespaces, and write only to
// memory.
//
// It contains only tests.
package release
