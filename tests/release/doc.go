// Package release tests what cmd/release makes, as users install it: the archive, the Debian package with dpkg, the image, the chart
// with helm, the wheel with pip, and the tag of a repository with pip and go. That takes some time and needs root and the tools of
// .ci/install, so it needs an option, which this gives:
//
//	.ci/run release/packages
//
// The step release/workflows checks the workflows of GitHub Actions, and runs their scripts.
//
// Invariant: the machine is not changed. The package and the image run in their own mount, PID and network namespaces, and write only
// to memory. All else is installed into temporary folders, without a network.
//
// It contains only tests.
package release
