// Package offload is what the leader of a tiered partition does in the object store: it uploads segments, releases their local
// copies, applies retention, erases records, scrubs segments, and deletes obsolete objects.
//
//	view, settings, time → Task.Due (pure) → Task.Run (blocks): log → segment → object store → tiered.Change → committed
//
// Invariants:
//   - an object is complete before the change that lists it is proposed, and holds only records below the last stable offset;
//   - local records go only after their committed segment was read back whole, and so is an object before it replaces another;
//   - the store is not changed while it has an object that the log cannot explain;
//   - an object is deleted only if it is in the partition's own directory, and obsolete by a committed list;
//   - a Task holds nothing that its successor needs: it may stop at any point, and two may run at once.
//
// It must not read a clock or start a goroutine, and blocks only in its ports. So the simulation runs this very code.
package offload
