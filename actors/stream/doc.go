// Package stream is the actor that serves one partition as a stream: it feeds stream.Core with inputs and carries out its
// effects.
//
//	Request, port responses, Tick → actors.Stepper: core.Step with all queued inputs → replies, ports
//
// An activation runs on the partition's leader, with the leader's term as its epoch. A request or a waker activates it. When the
// term ends, it stops; pending requests fail and are retried at the next leader. It also passivates, without an error, when it
// has had no request for a while and the core has nothing to watch. A new term must therefore wake the streams that enforce
// limits and those with durable queues, and no others.
//
// The index may read its cache from disk, so steps run on a pool, one job at a time. Inputs that arrive meanwhile are batched
// into the next job, which is how many publishers share one append.
//
// Invariants: one job at a time uses the core, which is closed once, after the last job; a request gets exactly one response;
// every fetch is cancelled, however the incarnation ends.
//
// It must not make decisions about records or queues, or block.
package stream
