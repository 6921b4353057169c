// Command release builds the release artifacts: an archive for each platform, a Debian package and a container image for Linux,
// and the checksums of all. It needs only Go, not dpkg or a container engine. It is a separate module, so that its dependencies
// are not the product's.
//
// Invariants: builds are reproducible for the same commit and Go version, and each file is named for the version that its binary
// reports. Nothing from the build machine is included, not even its CA certificates.
//
// It must not publish anything.
package main
