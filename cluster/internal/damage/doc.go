// Package damage finds and remembers the ranges of logs that cannot be read.
//
// Store wraps the log store. When a read meets a corrupt entry, it looks for the intact entries on both sides, and notes the range in
// the Log. The reader gets what precedes the range, then an error that says where it can continue. Seeks step around such ranges.
//
// Invariants: damage is never skipped in silence; each range is logged once; the memory for ranges is bounded.
//
// It must not repair or write anything: package repair does.
package damage
