// Package reverse keeps the way back open: it copies what is written to a promoted topic to the old topic in the other cluster, and
// the offsets that groups commit here.
//
//	Logs.Read → ledger.plan → Env.Store → Produce → ledger.confirm         ledger.go, plan.go, part.go, produce.go
//	ListOffsets → ledger.resume                                            examine.go, own_log.go: at the start and after any doubt
//	Groups.Describe → translate → decide → OffsetCommit                    translation.go, group_rule.go, groups.go
//
// Invariants:
//   - A batch is sent only after the offsets at which it ends, here and there, are stored. So the old log's end is the position.
//   - The sequence of a batch follows from the offset that it must get, so the broker takes only one batch for each position.
//   - Each read names the leader epoch of the last one, so records that replace lost ones are never skipped.
//   - A translated offset is never beyond the first record that the group has not read.
//   - An offset that a group has committed in the other cluster is never moved backwards.
//
// It must not create, alter or delete a topic there, or write to one that was not promoted with Reverse.
package reverse
