// Package streamarchive writes and reads the file of `nats stream backup`.
//
// The file is an S2 stream, because the nats command decompresses it to show its progress. Inside are a signature, a version and entries,
// each with a kind, a length of four bytes and a body:
//
//	"MILLSTREAM-STREAM" 1 │ H header │ R record batches … │ S schedules … │ C consumer … │ E CRC-32C of all before it
//
// Header, schedules and consumers are JSON. The batches have their offsets, and the last one ends where the stream does.
//
// Invariants:
//   - A Reader returns io.EOF only after it has checked the whole archive.
//   - Neither side holds more than one entry, which has at most mirror.MaxBatchBytes.
//
// It must not know a node or a connection.
package streamarchive
