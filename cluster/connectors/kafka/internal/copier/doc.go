// Package copier copies the records of the other cluster into a mirror's topics, with their offsets.
//
//	a broker there → fetch session → pack → frame → mirror.Logs.Copy
//
// One goroutine owns all state, and never blocks: each request runs on a goroutine of its own, and its result is applied afterwards. Each
// broker has one fetch in flight, and each partition one append, so the next fetch overlaps with it. A partition goes through phases:
//
//	detached ── Attach ──→ unchecked ── examine ──→ fetching
//	    ↑                      ↑──── any break in the fetches ────┤
//	    └──────────────────────── any failed append ──────────────┘
//
// frame.go, compare.go, evidence.go, partition.go, arrivals.go, session.go and rate.go decide, and do no I/O.
//
// Invariants:
//   - Nothing is appended or trimmed until an examination has found that the other cluster still has the log that was copied, or the
//     checkpoint says that this is unproven. The fetches that follow name its leader epoch, and end with the first error.
//   - A partition's first record follows the first copy of its groups, or has a warning.
//   - Offsets are skipped only after the checkpoint that counts them is durable.
//   - A fault of a topic or a partition stops no other, and never ends the task attempt.
//
// It must not create topics, or change the other cluster.
package copier
