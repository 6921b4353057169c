// Package grpc is the door for clients that speak gRPC: it turns the calls of proto/api/v1 into the intents of
// broker.Port and the answers into messages. It holds no state of the cluster.
//
//	Produce: socket → codec: frame with room → reader goroutine → Port → done → inbox → handler: answer → socket
//	Fetch:   commands → handler ⇄ Port.Fetch → batches → codec: as they are → socket
//
// A stream has one goroutine that receives and one, the handler's, that sends. Answers of the port go to an inbox,
// which never blocks the actor that gives them.
//
// Invariants:
//   - What a stream holds in flight is bounded: requests by number and bytes, answers by what a reader granted and by
//     one message in the making. A request is charged to the node's memory before gRPC reads it, and a response until the socket has
//     taken it: see flow.go.
//   - A client that stalls in a request or a response costs its own call, or its connection if it reads none of it. A call that is idle,
//     or waits for credit, holds no records and is never cut off.
//   - Every call ends when its context does, and gives back everything; Serve returns after every goroutine that it
//     started.
//   - Where the door asks for a login, only the health service answers without one. Of a connection that has none, little is
//     read, and no call of it takes the place of another's. A stream ends within a second of its login.
//   - Who is over a quota pauses before the next call, batch or read, and holds nothing meanwhile but that call's message.
//   - A panic in a handler costs its own call.
//
// It must not decide: every refusal comes from the port, but for those of the request's form and the login. Codes and their
// properties are those of package fault.
package grpc
