package host

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/topology/actor/call"
)

var _ call.Caller = (*Host)(nil)

// CallActor delivers a message to a virtual actor and returns its reply; actor.Call is the typed form. See call.Caller.
func (h *Host) CallActor(ctx context.Context, r call.Request) ([]byte, error) {
	return h.actors().CallActor(ctx, r)
}

// SendToActor puts a message into a virtual actor's mailbox; actor.Send is the typed form. See call.Caller.
func (h *Host) SendToActor(ctx context.Context, r call.Request) error {
	return h.actors().SendToActor(ctx, r)
}

// ActorState reads a virtual actor's committed state; actor.State is the typed form. See call.Caller.
func (h *Host) ActorState(ctx context.Context, a call.Address) (call.Snapshot, error) {
	return h.actors().ActorState(ctx, a)
}

// ActorTypes lists the actor types of an application, or of all for "". See call.Caller.
func (h *Host) ActorTypes(ctx context.Context, app string) ([]call.Type, error) {
	return h.actors().ActorTypes(ctx, app)
}

// ListActors reads one page of the actors of a type. See call.Caller.
func (h *Host) ListActors(ctx context.Context, s call.Scan) (call.Page, error) {
	return h.actors().ListActors(ctx, s)
}

func (h *Host) actors() call.Caller {
	return call.WithRetries(h.closing, h.calls.Unchecked(h.c.SASL.User))
}

func (h *Host) openCalls() {
	h.calls = calls.New(calls.Config{
		Log: h.kafka, Stores: h, Now: time.Now, RefreshTopics: h.kafka.Survey, GroupStatus: h.kafka.GroupStatus,
		Apps: func(caller.Who) []app.Report { return h.apps.Reports() },
	})
}
