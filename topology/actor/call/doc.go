// Package call has the requests with which a program outside a topology calls virtual actors and reads their state. They carry
// bytes; actor.Call, actor.Send and actor.State are the typed forms.
//
//	actor.Call → Caller (a node, a client or a job) → retries → the actor's mailbox → its task commits → the reply
//
// Invariants:
//   - All attempts of a request have one request id, so the actor handles it at most once.
//   - An error is an *UnknownOutcomeError if the message may have been delivered and the actor's response is missing.
//
// It must not know how a request travels.
package call
