// Command release makes what users install: an archive for each platform, for Linux a Debian package and a container image, and the
// checksums of all. It needs Go, and neither dpkg nor a container engine. It is a module of its own, so that its libraries are none of
// the product's.
//
// Invariants: the same commit and the same Go give the same bytes; each file has the version that its program tells. Nothing of the
// machine that makes them goes in, not its certificate authorities either.
//
// It must not publish anything.
package main
