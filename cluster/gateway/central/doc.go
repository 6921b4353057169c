// Package central serves what all members have logged and counted, at any one of them.
//
//	GET /api/v1/logs     → rights → ask all members for Request → their logbooks → merged by time → lines
//	                                  ↖ with follow: again twice a second, behind each member's cursor
//	GET /metrics/cluster → rights → Options.Metrics
//
// Invariants:
//   - Every line is held to the rights of who asks, as they are when it is sent.
//   - A member that does not tell is named, and costs nobody the lines of the others.
//   - Who follows gets each line once, or a warning in the place of those that made room before they were read.
//
// It must keep nothing between requests.
package central
