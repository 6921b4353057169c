// Package validation decides whether the keys and values of a write have schema ids that their topic accepts
// (confluent.key.schema.validation, confluent.value.schema.validation). It looks at the id, never at the bytes after it.
//
//	broker → Admit → Check, against a view of the registry in memory → the broker appends or rejects
//	                   the view cannot decide → the write waits in its writer's queue → a newer view → Check again
//
// Invariants:
//   - An id is rejected only by a view that was read after the write arrived, so no acknowledged registration is missed.
//   - An id is accepted only by such a view, or by one that is at most maxViewAge old.
//   - The writes of one writer to one topic are decided in their order. No write waits for another writer's.
//   - Admit never blocks, and the registry is read at most once per readPause, however many ids are unknown.
//   - Without writes to a validated topic there is no goroutine, and the registry is not read.
//
// It must not know batches, partitions or the caller's permissions, and links no parser of schemas.
package validation
