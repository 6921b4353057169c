// Package relay forwards requests to the node that can serve them, so that clients that do not route requests can use any node.
// It is the broker.Port of the gateways on a node of a cluster. Kafka clients route their own requests, and do not need it.
//
//	gateway → Relay.Produce → leader? → the local broker
//	                                  → handler on the leader's node → its broker → response
//
// A forwarded request is a message with a method that calls a broker, so a local request takes the same path, without the
// network. Handlers are actors: they call the local broker and send its response back. A request with several items is split by
// node, and the responses are merged in the order of the request.
//
// A request is retried until its deadline if the leader has moved, or if it was lost and is idempotent. There are two exceptions.
// A produce or a publish is sent again only if it is provably unapplied, and in its client's order; see pipeline.go. And group
// members get a coordinator change as an error at once, except for commits, because they must send the new coordinator more than
// their last request.
//
// Messages with records have compact codecs. Other frequent requests are Protobuf, and JSON until an upgrade from 0.3.0 is finished;
// see protobuf.go. The rest is JSON.
//
// Invariants: every done runs exactly once; only calls about applications block; a request that this node can serve is never
// forwarded. A record is copied once on each side.
//
// The relay must not make decisions or keep state beyond its pending requests: the broker knows the leaders.
package relay
