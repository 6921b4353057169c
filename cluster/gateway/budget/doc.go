// Package budget bounds the bytes of requests and responses in flight, over all gateways of a node. It is the node's backpressure
// on clients.
//
//	gateway → Take → request → port → response → Force → written → Give
//
// A request waits in its socket until its bytes fit. What a running request needs in addition is charged without waiting, because
// a request that held some bytes and waited for more would block all others. The next request waits instead.
//
// Invariants: waiters are served in order; bytes that were taken are given back once.
package budget
