// Scale measures whether costs grow faster than the work. Each part does the same at a size and at ten times that:
//
//	partitions  make a topic, produce, fetch, one more topic, a record to a reader that waits at all partitions, starts
//	clients     connections that each write, and connections that all read one tail
//	bytes       produce, starts, a cold scan and retention of a stored log
//	copy        a topology that copies every tenth record of a topic, while records come in at a rate
//	large       the same as bytes at one large size; ten times that is worked out, not measured
//
// The last lines hold each cost's growth against that of its work, and name those that grow faster.
//
// The real binary runs as a process of its own, but for the copy, which needs a member in this one. Loads send batches that
// were made beforehand and read only the headers of those that come back, so that the processors are the member's. A record
// that was acknowledged and is missing ends the run with INVALID.
package main
