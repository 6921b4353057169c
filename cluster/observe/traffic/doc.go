// Package traffic counts who writes and reads which topic on one member.
//
//	broker → Table.Writer, Table.Reader → Count.Add        sampler → Table.Flows
//
// Invariants:
//   - Counting takes no lock, and allocates only for the first request of a pair of client and topic.
//   - The table has a fixed size. A pair that finds no room is counted under Other, so that sums stay right.
//   - A pair is forgotten a minute after its last record, without a timer: the next pair takes its place.
//
// It must not keep more of a request than the beginning of its client id.
package traffic
