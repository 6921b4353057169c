// Package schemasync copies the other cluster's schema registry into this one's, with its IDs.
//
//	its topic _schemas ─┐                                          ┌─ Await, on every task: is the copy at the source's position?
//	                    ├→ schema.Snapshot → mirror.Schemas.Copy ──┤
//	its REST API ───────┘       (the first task)                   └─ Finish: copy once more, and adopt
//
// Both kinds of source are imported, and the topic is not mirrored: so this cluster may have schemas already, and several mirrors may
// share a registry. Package schema decides what is written, and keeps the registry read-only meanwhile.
//
// Invariants:
//   - Await returns nil only if the other registry had no schema at fetchedAt that a later copy would add. Behind REST, a schema
//     whose ID is out of sequence is found only at the next refresh, and is then named in a warning.
//   - Records wait while a context has a subject of a mirrored topic under an ID that would mean something else here.
//   - A version is removed only when the other registry confirms that it is gone. Its absence from a listing is not enough.
//   - Whatever is not copied is named in a warning, except modes, which a move changes on purpose.
//
// It must not change the other registry.
package schemasync
