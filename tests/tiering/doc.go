// Package tiering tests tiered storage end to end: the real binary, SeaweedFS, and a proxy with faults between them.
//
// The same records go to an untiered twin and to one tiered topic for each way of reading, so that each begins with a cold cache. All must
// return what was written.
package tiering
