// Scale measures whether costs grow faster than the work. Each part does the same at a size and at ten times that:
//
//	partitions  create a topic, produce, fetch, one more topic, a record to a consumer of all partitions, restarts
//	clients     connections that each write, and connections that all read one tail
//	bytes       produce, starts, a cold scan and retention of a stored log
//	copy        a topology that copies every tenth record of a topic, while records come in at a rate
//	large       the same as bytes at one large size; ten times that is extrapolated, not measured
//
// The last lines compare the growth of each cost with that of its work, and name the costs that grow faster.
//
// The real binary runs in its own process, except for the copy, which needs a node in this process. Loads send prebuilt batches
// and read only the headers of fetched ones, so that the CPUs are left to the node. A missing acknowledged record ends the run
// with INVALID.
package main
