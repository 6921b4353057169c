package api

import (
	"cmp"
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
)

// awaitResult waits for a request to the port whose callback takes a value and an error.
func awaitResult[A any](ctx context.Context, request func(done func(A, error))) (A, error) {
	type result struct {
		value A
		err   error
	}
	r, err := broker.Await(ctx, func(done func(result)) { request(func(value A, err error) { done(result{value, err}) }) })
	return r.value, cmp.Or(err, r.err)
}

// awaitChange waits for a request to the port whose callback takes only an error.
func awaitChange(ctx context.Context, request func(done func(error))) error {
	rejected, err := broker.Await(ctx, request)
	return cmp.Or(err, rejected)
}

// awaitChanges waits for a batch of changes, and returns its first error.
func awaitChanges(ctx context.Context, request func(done func([]error))) error {
	rejected, err := broker.Await(ctx, request)
	return cmp.Or(err, cmp.Or(rejected...))
}

// doneUnless responds with 204, or returns the error.
func (c call) doneUnless(err error) error {
	if err != nil {
		return err
	}
	return c.Done()
}

// soon is the deadline for a read that a page repeats, so that a partition without a leader is reported and not waited for.
func (c call) soon() time.Time { return c.Now().Add(lookupTimeout) }
