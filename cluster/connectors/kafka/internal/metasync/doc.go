// Package metasync keeps everything of a mirror but records and schemas in step with the other cluster, and has the dry run.
//
//	each refresh: topics → their settings and partitions → groups' offsets → ACLs, quotas and users
//	promotion:    topics → their settings and partitions → groups' offsets (Finish)
//	afterwards:   the first commits of groups that may have started before their copy (late_watch.go)
//
// Each step reads both clusters, lets a pure function compare them, and writes the difference. What it cannot carry over becomes an
// issue: a warning of the task, a finding of the dry run, or the error of Finish.
//
// Invariants:
//   - Only a topic that this mirror has created, from that very topic of the other cluster, is changed, and only until it is promoted.
//   - A group's offset is replaced only if a mirror has stored it.
//   - An ACL or a quota is changed or removed only if this mirror has stored, before it created it, that it is its own.
//   - The ACLs that it copies allow nothing on a mirrored topic that the other cluster denies.
//
// It must not write to the other cluster.
package metasync
