// Package caller identifies the sender of a request to a node, and waits for the response.
//
//	caller.Await(ctx, func(done func(Response)) { port.Request(who, …, done) })
//
// A node's ports are asynchronous: their callback done runs exactly once and must not block. Await is for code that prefers to
// block.
//
// It must know neither the requests nor their handlers: both sides of a port import it.
package caller
