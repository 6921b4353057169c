package broker

import (
	"cmp"
	"context"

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
