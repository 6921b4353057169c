// Package stored checks the guarantee that every later build opens a data directory without loss.
//
//	write (built in the tree of a commit): node   → Fill → Pack → testdata/COMMIT-killed.tar.zst
//	                                                       → Close → Pack → testdata/COMMIT.tar.zst
//	the same where other nodes can join ───────────────▶ testdata/COMMIT-linked….tar.zst
//	test (every build): Unpack → node → what Fill returned is all there → write more → Close → open again
//
// Each format of the data directory has two archives; README.md names the commit that introduced it. An archive is
// never regenerated from a later commit. A release has four, with every feature: of one node and of a cluster of three.
// From 0.3.0 on, each also has its object store and a backup, in the folders ObjectsDir and BackupsDir.
//
// Tests that start a node need the build tag node; those of clusters, of 0.3.0, and with Python or PostgreSQL need integration.
//
// Invariants: everything here but the tests and package write uses the API of the release only, so that it compiles in its tree;
// the expected contents were recorded when they were acknowledged, and are in the archive too.
//
// It is for tests only.
package stored
