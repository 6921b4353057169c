// Package mapping is the subject mapping language of NATS, which rewrites the subjects that match a source filter:
//
//	orders.*.>   →   by_region.{{wildcard(1)}}.{{partition(8,1)}}.>
//
// A token of the destination is a literal, a function of the source's wildcards, or a final > for what the source's > has matched.
// The results equal those of nats-server, so a program finds its messages in the same partitions.
//
// It is pure: the caller provides randomness.
package mapping
