package broker

import (
	"cmp"
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
)

// Await is caller.Await.
func Await[A any](ctx context.Context, ask func(done func(A))) (A, error) {
	return caller.Await(ctx, ask)
}

// AwaitResult is Await for a request that can fail as a whole.
func AwaitResult[A any](ctx context.Context, ask func(done func(A, error))) (A, error) {
	type result struct {
		value A
		err   error
	}
	r, err := Await(ctx, func(done func(result)) { ask(func(a A, err error) { done(result{a, err}) }) })
	return r.value, cmp.Or(err, r.err)
}

// Halfway returns the deadline for a request whose partial results are useful. An unavailable partition takes until the deadline, and
// the results of the others must still reach a caller that gives up then.
func Halfway(now, deadline time.Time) time.Time { return now.Add(deadline.Sub(now) / 2) }
