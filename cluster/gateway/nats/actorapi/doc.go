// Package actorapi lets NATS clients call virtual actors and read their state, by request-reply on the subjects below $ACTOR.
//
//	$ACTOR.CALL.app.type.id → the connection's reader queues the message → a goroutine waits for the outcome → the reply subject
//
// Invariants:
//   - The messages of one connection reach an actor in the order in which they were published.
//   - With too many sends or reads in progress, the connection's reader waits. Too many calls are rejected, and hold up nothing.
//   - Errors have the headers of NATS services (ADR-32). An error without a reply subject is logged.
//
// It only translates: package calls validates and authorizes.
package actorapi
