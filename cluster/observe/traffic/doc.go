// Package traffic counts the records that each client writes to and reads from each topic on one node.
//
//	broker → Table.Writer, Table.Reader → Count.Add        sampler → Table.Flows
//
// Invariants:
//   - Counting takes no lock, and allocates only for the first request of a pair of client and topic.
//   - The table has a fixed size. A pair that finds no room is counted under Other, so that sums stay right.
//   - A pair is forgotten a minute after its last record, without a timer: the next pair reuses its slot.
//
// It must not keep more of a request than the beginning of its client id.
package traffic
