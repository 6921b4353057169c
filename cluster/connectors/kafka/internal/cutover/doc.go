// Package cutover compares mirrored topics with their originals, promotes them, and watches the old topics afterwards.
//
//	Verify    both logs → comparison            verify.go, logs.go; the core is comparison.go and suspects.go
//	Promote   ends → standstill → groups → schemas → Logs.Promote       promote.go, forced.go; the core is standstill.go
//	Watch     the old topics' ends against the cut                      watch.go, watch_warnings.go; requests look once, in outdated.go
//
// Invariants:
//   - A verdict is Equal only for what was read on both sides. Whatever was left out is counted.
//   - Without force, a topic is promoted only at ends that the other cluster has had for a second, and after its groups were copied.
//   - A promotion stores nothing before Logs.Promote, so it can be repeated after any failure, and run twice at once.
//
// It must not use the copier's conversion of batches for a comparison, or reveal a record.
package cutover
