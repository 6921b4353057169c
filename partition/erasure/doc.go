// Package erasure takes single records out of a log for good.
//
//	Order ─ Append → a control entry → committed → Decode → List.Add ─┬→ Append → a carried row
//	                                                                  └→ NewEraser → Keep, for each entry of a stretch
//
// A record goes as one that compaction takes. Where it becomes a tombstone instead, its key stays. That is for compacted logs: each
// replica has dropped other older records of the key, and none of them may become the newest.
//
// Invariants:
//   - every batch keeps its header, so a replay learns the same of producers and transactions;
//   - every other record keeps its offset, time and bytes;
//   - to erase twice changes nothing.
//
// It must not read a clock or a disk, or start goroutines.
package erasure
