// Package mirrorstatus turns what a mirror's tasks report into what users see.
//
//	mirror.Progress → Tracker, in each task → Report → MetricsOf, on the task's node
//	                                                 └→ Sum, with the metadata and the stored source offsets → mirror.Status → Advisories
//
// Invariants:
//   - A topic is following only if running tasks have recently reported all its partitions.
//   - A lag that is not current is marked as stale, and an unknown one is never zero.
//   - No text of a status names a hidden topic.
//
// It must not do I/O or read a clock.
package mirrorstatus
