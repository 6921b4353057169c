// Package actor gives a topology virtual actors: one for each id, which always exists, has durable state, and handles one message at a
// time.
//
//	var Card = actor.NewType[Attempts, Payment, Verdict]("card")
//
//	cards := actor.Define(b, Card, func(ctx *actor.Context[Attempts, Payment, Verdict], p Payment) error {
//		ctx.State.Count++
//		ctx.Reply(Verdict{Allowed: ctx.State.Count <= 3})
//		return nil
//	}, actor.ExpireAfter(5*time.Minute))
//	cards.Feed(topology.From(b, Payments))
//
// A handler may change or delete the state, reply, send to other actors (Tell, Ask), write to topics (Emit), and set timers. All of that
// is one atomic step, which takes effect exactly once. The handler itself may run again after a crash. docs/process/actors.md is the
// manual.
//
// A type may instead have several methods on one state, each with its own message and reply types: see DefineMethods.
//
// Invariants:
//   - A message whose handler returns an error has no effect.
//   - The messages from one sender, or one input partition, to one actor keep their order.
//   - A handler never waits for another actor, so there are no deadlocks.
//
// It only adds Go types to package batch, and must not do I/O or read a clock.
package actor
