// Command gate decides whether a change may be merged. .ci/run starts it, and CONTRIBUTING.md describes its use.
//
//	git log → changed files → plan (pure) → steps: install tools → go test -json → verdict → summary
//
// checks.go has the steps of every run, suites.go those that are chosen by changed folders and by rotation.
//
// Invariants:
//   - A failure is never retried. Only a failed install is, and a test that integration.SetupTimedOut has ended.
//   - A missing tool, a skip that .ci/skips.txt does not list, and a run without a test fail their step.
//   - A step that has begun runs to its end. The time budget only decides which steps begin, and the summary names the others.
package main
