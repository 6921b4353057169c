// Package calls delivers the requests of clients to virtual actors. Every protocol of a node uses it, and so does a job.
//
//	Session: validate, authorize, admit → lane: batch → mailbox partition → the actor's task, wherever it runs
//	                       Pending.Wait ← lane: token ← replies partition, read_committed ←┘
//
// A node reads the state of its own applications from their stores. Any other state is requested through the mailbox.
// Operators inspect actors in the same two ways, and their commands are messages that get a reply.
//
// Invariants:
//   - The service writes the envelope, so a client chooses only the payload and the request id: never the kind or the user.
//   - Every message has a request id, so a batch may be written twice.
//   - Messages for one partition are written in the order of their submission.
//   - A lane reads replies from an offset that precedes the writing of their requests.
//   - Once a message may be in the log, every error except the actor's response is a *call.UnknownOutcomeError.
//   - Requests in progress are bounded in number and bytes, and one application gets only a part of both.
//
// It must not know a protocol, or link the log, raft or gRPC.
package calls
