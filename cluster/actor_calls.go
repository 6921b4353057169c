package cluster

import (
	"context"

	"github.com/millstream-io/millstream/topology/actor/call"
)

var _ call.Caller = (*Member)(nil)

// CallActor delivers a message to a virtual actor and returns its reply; actor.Call is the typed form. See call.Caller.
func (m *Member) CallActor(ctx context.Context, r call.Request) ([]byte, error) {
	return m.client.CallActor(ctx, r)
}

// SendToActor puts a message into a virtual actor's mailbox; actor.Send is the typed form. See call.Caller.
func (m *Member) SendToActor(ctx context.Context, r call.Request) error {
	return m.client.SendToActor(ctx, r)
}

// ActorState reads a virtual actor's committed state; actor.State is the typed form. See call.Caller.
func (m *Member) ActorState(ctx context.Context, a call.Address) (call.Snapshot, error) {
	return m.client.ActorState(ctx, a)
}

// ActorTypes lists the actor types of an application, or of all for "". See call.Caller.
func (m *Member) ActorTypes(ctx context.Context, app string) ([]call.Type, error) {
	return m.client.ActorTypes(ctx, app)
}

// ListActors reads one page of the actors of a type. See call.Caller.
func (m *Member) ListActors(ctx context.Context, s call.Scan) (call.Page, error) {
	return m.client.ListActors(ctx, s)
}
