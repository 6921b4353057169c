package host

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
)

// GroupMembers is a Port whose hosts are not members of their application's consumer group. Jobs may be.
type GroupMembers interface {
	// Members returns the number of a group's members, or 0 if that is unknown.
	Members(who caller.Who, group string, deadline time.Time, done func(int))
}

// groupMembersTime is how long to wait for the coordinator. Without a response the application runs, and the coordinator evicts
// the group's members when it is back.
const groupMembersTime = 2 * time.Second

// Runs reports whether an application runs here. It does not block.
func (h *Host) Runs(app string) bool { return h.find(app) != nil }

// Leased reports whether an application runs here with a valid lease, without which it processes nothing. It does not block.
func (h *Host) Leased(app string) bool {
	v := h.find(app)
	return v != nil && (!v.shared || h.c.Now().Before(*v.lease.Load()))
}

// ForgetJob returns why there is nothing to forget: no application of a node is a job. Package jobs handles those that are.
func (h *Host) ForgetJob(_ context.Context, _ caller.Who, name string) error {
	return fault.New(fault.UnknownApp, "there is no job %.300q", name).
		WithHint("check the name; an application on the nodes leaves the list when it stops")
}

// checkNoGroupMembers rejects an operation that would take an application's committed offsets away from the members of its group.
func (h *Host) checkNoGroupMembers(ctx context.Context, who caller.Who, app string) error {
	port, ok := h.c.Port.(GroupMembers)
	if !ok {
		return nil
	}
	n, err := caller.Await(ctx, func(done func(int)) { port.Members(who, app, h.c.Now().Add(groupMembersTime), done) })
	if err != nil || n == 0 {
		return err
	}
	return fault.New(fault.NonEmptyGroup, "application %q runs in processes of its own, or consumers use its name: its group has %d members",
		app, n).WithHint("stop them first; one that was killed counts until its session is over")
}
