// Package archive is the stored form of backups, and all that works on it without a running node.
//
//	backups/ID.manifest                        the metadata, and each partition's segments; written last
//	data/TOPIC-ID/PARTITION/FROM-TO-ID.KIND    a segment, shared by all backups that have its content
//	receipts/ID                                a second trace of a manifest, which exposes a listing that omits it
//	recent, recent-N                           the ids of the backups, which are read without a listing
//	runs/OWNER-N, released/ID                  why a segment may have no manifest
//	damaged/TOPIC-ID/PARTITION/…               a mark: that segment could not be read, and must not be reused
//	leases/KIND-RANDOM                         a backup or a prune is running
//	parts/SESSION-NODE                         a node's share of a manifest that is not written yet
//	restores/ID, restores/newest               the cluster that backs up here began with that restore, which must not be repeated
//
// Invariants:
//   - A backup exists if its manifest does, and depends on no other manifest.
//   - A segment's key determines its content, and only verified bytes are written, so writing it again is harmless.
//   - Nothing is deleted on the word of one listing, and no backup depends on overwriting or deleting.
//   - No segment is deleted while a backup runs: each side writes its lease before it looks for those of the other.
//   - Only keys of these forms are ever deleted.
//
// It must not talk to nodes.
package archive
