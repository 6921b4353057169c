package own

import (
	"cmp"
	"context"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
)

// Timeout bounds a call whose context has no deadline.
const Timeout = 30 * time.Second

// Who is the node itself, and the program that embeds it. It has no principal, so no ACL applies.
var Who = broker.Who{ClientID: "embedded", Remote: "local"}

// Deadline is the deadline of a request: the context's, or Timeout from now.
func Deadline(ctx context.Context, now func() time.Time) time.Time {
	if t, ok := ctx.Deadline(); ok {
		return t
	}
	return now().Add(Timeout)
}

// Ask sends a request to a replica, and blocks until it replies or ctx ends. The error includes that of the reply.
func Ask(ctx context.Context, replica actors.Ref, deadline time.Time, request any) (partition.Reply, error) {
	reply, err := broker.Await(ctx, func(done func(partition.Reply)) {
		broker.Ask(replica, deadline, request, func(r partition.Reply, err error) {
			r.Err = cmp.Or(err, r.Err)
			done(r)
		})
	})
	return reply, cmp.Or(err, reply.Err)
}
