// Package reference builds the generated pages of docs/reference, and compares them with the committed files.
//
// Each page is made by a test named TestReference… in a package that has the facts at hand: settings, commands and errors in
// cmd/millstream/cli; connectors, gRPC and limits in cmd/millstream; metrics in cluster/observe. `task gen` runs them with -rewrite.
//
// Invariant: a page depends only on the source, not on the machine or the time.
//
// It is for tests only, and must not know what a page describes.
package reference
