// Package segmentfile is the format of a segment: an object with a range of one partition's log, for tiered storage and backups.
//
//	segment = chunk* footer trailer
//	chunk   = whole record batches, unchanged: up to 1 MiB, or one larger batch
//	footer  = id:16 topic:16 partition:4 from:8 to:8 chunks:4 aborted:4 epochs:4
//	          (size:4 crc:4 from:8 to:8 maxTimestamp:8)* (producer:8 first:8 last:8)* (epoch:4 start:8)*
//	trailer = crc:4 footerSize:4 version:4 "MSSG"
//
// Sizes are in bytes, numbers big-endian, checksums CRC-32C. The trailer's checksum covers the footer; footerSize includes the
// trailer. Every version ends in the version and the magic.
//
// Invariants: offsets ascend, and may have gaps. A Ref names the footer's random id, and the footer has each chunk's checksum, so
// every range read is verified by itself and a swapped object is noticed. The key is no part of the content, so a copy is valid.
//
// It must not decode records, choose keys, or cache.
package segmentfile
