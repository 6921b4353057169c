// Package promise compares what a build has with lists of what users rely on: commands, routes, protocols, settings.
// KeepMessages does the same for the messages between nodes, with encoded samples.
//
//	what the build has → Keep ← testdata/*.txt (what was released, and what came since)
//
// A line that a list has and the build has not fails the test: a program of somebody stops working. A new line only asks
// to be added, so that the next build keeps it too.
//
// Invariant: no flag takes a line out of a list. Who breaks a promise edits the list by hand, and says why in
// docs/compatibility.md.
//
// It is for tests only.
package promise
