// Package tiered owns the list of a partition's remote segments (KIP-405): which offsets are in which object of the object store. The
// list is replicated state, and changes only by committed entries of the partition's own log.
//
//	Change, trim, erasure order → committed → a new List → the view, a carried row, raft's snapshot
//	older segments → a page (an object that lists them) → older pages → a page of pages
//
// Invariants:
//   - a List is immutable, and a function of the committed entries alone;
//   - its segments are adjacent and cover [Start, End), and Start ≤ Local ≤ End;
//   - a Change takes effect only on the revision that it names, and an object's key has that revision. So an object of an older
//     revision that a list does not hold is in no later list either.
//
// It must not do I/O or read a clock. Callers pass a Loader to look into pages.
package tiered
