// Command release builds the files of a release: an archive for each platform, a Debian package and a container image for Linux, the
// Helm chart, the Python wheel, the list of dependencies with their licences, and the checksums of all. It needs Go, and pip for the
// wheel, but not dpkg, helm or a container engine. It is a separate module, so that its dependencies are not the product's.
//
// Invariants:
//   - Builds are reproducible for the same commit and Go version. Nothing from the build machine is included, not even its CA
//     certificates.
//   - Each file is named for the version that it reports. A tag's tree states the tag's version.
//   - Every dependency has an accepted licence, whose text is distributed with each binary.
//
// It must not publish anything: .github/workflows/release.yml does.
package main
