// Package promise compares what a build has with lists of what users rely on: commands, routes, protocols, settings.
// KeepMessages does the same for the messages between nodes, with encoded samples.
//
//	what the build has → Keep ← testdata/*.txt (what was released, and what came since)
//
// A line that is in a list but not in the build fails the test, because some user's program would stop working. A new line only
// has to be added to the list, so that later builds keep it too.
//
// Invariant: no flag removes a line from a list. To break a promise, edit the list by hand and give the reason in
// docs/compatibility.md.
//
// It is for tests only.
package promise
