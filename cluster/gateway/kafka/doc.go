// Package kafka is the door for clients that speak the Kafka protocol: it turns frames into the intents
// of broker.Port and the answers into frames. It holds no state of the cluster.
//
// A connection has one reader and one writer. A request walks one way:
//
//	socket → input → reader: header, skim, decode → Port → done
//	                    ↓ call (in order)                 ↓ ready
//	                  queue → writer: encode → writev → socket
//
// The reader goes on reading while earlier requests are in flight; the writer takes the calls in the
// order of the requests, waits for each to be ready and writes as many as are ready with one system call.
// A Produce is read partition by partition, straight from the socket into the buffer that becomes the log
// entry. A Fetch answer is never assembled: its head is encoded by hand and the batches are handed to
// writev as they are.
//
// Where the door has an entrance, a connection does TLS and its login first (login.go). Every request then carries the
// principal to the port, before which a guard decides. Quotas pause the reader (quota.go).
//
// Invariants:
//   - Before its login a connection reaches neither the port nor the member's credit. It may send a few small requests of keys
//     17, 18 and 36.
//   - Answers leave in the order of the requests; a Produce with acks 0 has none.
//   - No count and no length of a request is believed before the bytes for it were seen: skim walks a
//     body against its shape, without allocating, before kmsg decodes it.
//   - What a connection holds in flight is paid for by byte credits, of its own and of the member; a
//     reader without credit stops reading. Unsent responses hold nothing that a write needs (memory.go).
//   - A request or response may take any time while it moves. A client that stalls is cut off, and logged.
//   - A fetch session is its connection's alone, and the port is asked for each of its topics with every request.
//   - So is a share session. However it ends, the records that its member holds are released.
//   - Whatever a client sends costs at most its own connection. A panic in a handler does too.
//   - Serve returns after every goroutine that it started.
//
// It must not decide: every refusal comes from the port, but for those of the protocol itself.
package kafka
