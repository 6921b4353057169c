// Package erasure permanently removes single records from a log.
//
//	Order ─ Append → a control entry → committed → Decode → List.Add ─┬→ Append → a carried row
//	                                                                  └→ NewEraser → Keep, for each entry of a span
//
// A record is removed in the same way as by compaction. In a compacted log it becomes a tombstone instead, and its key stays:
// replicas differ in which older records of the key they have dropped, and none of those may become the newest.
//
// Invariants:
//   - every batch keeps its header, so a replay rebuilds the same producer and transaction state;
//   - every other record keeps its offset, time and bytes;
//   - erasing twice changes nothing.
//
// It must not read a clock or a disk, or start goroutines.
package erasure
