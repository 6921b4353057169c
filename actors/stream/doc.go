// Package stream is the shell of one partition as a stream: it feeds stream.Core with what arrives and carries out what that
// decides.
//
//	Request, answers of ports, Tick → inbox → one job on the pool: core.Step with all of them → replies, ports
//
// An activation lives beside the partition's leader, with that leader's term as its epoch. It begins when it is asked, or is
// woken. When the term is over it is told, and ends: whoever waits is refused and asks the next one. It also ends by itself,
// without an error, when nobody has asked for a while and the core has nothing to watch. So a new term has to wake the streams
// that are tended and those that have durable queues, and no others.
//
// The index may read its cache from the disk, so Steps run on the pool, one job at a time. What arrives meanwhile waits for the
// next job, which is why many publishers share one append.
//
// Invariants: the core is touched by one job at a time, and closed once, behind the last; a request is answered exactly once;
// every fetch is cancelled, however the life ends.
//
// It must not decide anything about records or queues, and never block.
package stream
