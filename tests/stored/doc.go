// Package stored keeps the promise that a data directory opens in every later build, whole.
//
//	write (built in the tree of a commit): member → Fill → Pack → testdata/COMMIT-killed.tar.zst
//	                                                       → Close → Pack → testdata/COMMIT.tar.zst
//	the same where other members can join ─────────────▶ testdata/COMMIT-linked….tar.zst
//	test (every build): Unpack → member → what Fill returned is all there → write on → Close → open again
//
// Each format of the data directory has two archives; docs/compatibility.md names the commit that began it. An archive is
// never made again from a later commit. A release has four, with every feature: of one node and of a cluster of three.
//
// Invariants: everything here but the tests and package write uses the API of the release only, so that it compiles in its
// tree; what is expected was noted when it was acknowledged, and lies in the archive too.
//
// It is for tests only.
package stored
