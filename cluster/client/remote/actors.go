package remote

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Actors implements client.ActorTransport.
func (t *transport) Actors() call.Caller { return t }

// CallActor implements call.Caller.
func (t *transport) CallActor(ctx context.Context, r call.Request) ([]byte, error) {
	request := &apiv1.CallActorRequest{Actor: receiverOf(r), Message: r.Message, RequestId: r.RequestID}
	a, err := t.actors.CallActor(t.with(ctx), request)
	return a.GetReply(), explainEarlierNode(r, t.refusal(ctx, err))
}

// SendToActor implements call.Caller.
func (t *transport) SendToActor(ctx context.Context, r call.Request) error {
	request := &apiv1.SendToActorRequest{Actor: receiverOf(r), Message: r.Message, RequestId: r.RequestID}
	_, err := t.actors.SendToActor(t.with(ctx), request)
	return explainEarlierNode(r, t.refusal(ctx, err))
}

// receiverOf adds the method to the type. A node of release 0.3.0 refuses that name.
func receiverOf(r call.Request) *apiv1.ActorAddress {
	to := actorAddress(r.To)
	if r.Method != "" {
		to.Type += "." + r.Method
	}
	return to
}

// explainEarlierNode rewords that refusal.
func explainEarlierNode(r call.Request, err error) error {
	if r.Method != "" && errors.Is(err, fault.InvalidRequest) && strings.Contains(err.Error(), "is not a valid name for an actor type") {
		return fault.New(fault.UnsupportedVersion, "the node runs an earlier build, which has no methods, and has not taken the message").
			WithHint("upgrade the node, or use another")
	}
	return err
}

// ActorState implements call.Caller.
func (t *transport) ActorState(ctx context.Context, of call.Address) (call.Snapshot, error) {
	a, err := t.actors.GetActorState(t.with(ctx), &apiv1.GetActorStateRequest{Actor: actorAddress(of)})
	return actorSnapshot(a.GetActor()), t.refusal(ctx, err)
}

// ActorTypes implements call.Caller.
func (t *transport) ActorTypes(ctx context.Context, app string) ([]call.Type, error) {
	a, err := t.actors.ListActorTypes(t.with(ctx), &apiv1.ListActorTypesRequest{App: app})
	if err != nil {
		return nil, t.refusal(ctx, err)
	}
	return convert(a.Types, func(l *apiv1.ListedActorType) call.Type {
		return call.Type{
			App: l.App, Name: l.Type, Partitions: int(l.Partitions), Status: call.Status(l.Status), Job: l.Job, Blocked: int(l.Blocked),
			Methods: call.Methods(strings.Join(l.Methods, ",")),
		}
	}), nil
}

// ListActors implements call.Caller.
func (t *transport) ListActors(ctx context.Context, s call.Scan) (call.Page, error) {
	a, err := t.actors.ListActors(t.with(ctx), &apiv1.ListActorsRequest{
		App: s.App, Type: s.Type, Prefix: s.Prefix, Cursor: s.Cursor, Limit: int32(min(s.Limit, call.MaxLimit)),
	})
	if err != nil {
		return call.Page{}, t.refusal(ctx, err)
	}
	return call.Page{Actors: convert(a.Actors, actorSnapshot), Next: a.Next}, nil
}

func actorAddress(a call.Address) *apiv1.ActorAddress {
	return &apiv1.ActorAddress{App: a.App, Type: a.Type, Id: a.ID}
}

func actorSnapshot(a *apiv1.ActorSnapshot) call.Snapshot {
	s := call.Snapshot{ID: a.GetId(), State: a.GetState()}
	for _, t := range a.GetTimers() {
		s.Timers = append(s.Timers, call.Timer{Name: t.Name, DueMs: t.DueMs})
	}
	return s
}

var _ call.Operator = (*transport)(nil)

// DescribeActor implements call.Operator.
func (t *transport) DescribeActor(ctx context.Context, of call.Address, brief bool) (call.Description, error) {
	a, err := t.repairs.DescribeActor(t.with(ctx), &apiv1.DescribeActorRequest{Actor: actorAddress(of), Brief: brief})
	return fromJSON[call.Description](a.GetJson(), t.refusal(ctx, err))
}

// ListBlockedActors implements call.Operator.
func (t *transport) ListBlockedActors(ctx context.Context, s call.Scan) (call.BlockedActors, error) {
	a, err := t.repairs.ListBlockedActors(t.with(ctx), &apiv1.ListBlockedActorsRequest{
		App: s.App, Type: s.Type, Cursor: s.Cursor, Limit: int32(min(s.Limit, call.MaxLimit)),
	})
	return fromJSON[call.BlockedActors](a.GetJson(), t.refusal(ctx, err))
}

// ControlActors implements call.Operator.
func (t *transport) ControlActors(ctx context.Context, c call.Command) (call.Outcome, error) {
	a, err := t.repairs.ControlActors(t.with(ctx), &apiv1.ControlActorsRequest{
		Actor: actorAddress(c.To), Command: c.Verb, All: c.All, State: c.State, RequestId: c.RequestID,
		IfStateVersion: c.IfStateVersion, IfOffset: c.IfOffset, AsOf: c.AsOf,
	})
	return call.Outcome{Actors: a.GetActors(), Blocked: a.GetBlocked(), RequestID: c.RequestID}, t.refusal(ctx, err)
}

// ResendDeadLetters implements call.Operator.
func (t *transport) ResendDeadLetters(ctx context.Context, r call.Resend) (call.Resent, error) {
	a, err := t.repairs.ResendDeadLetters(t.with(ctx), &apiv1.ResendDeadLettersRequest{
		Actor: actorAddress(call.Address{App: r.App, Type: r.Type, ID: r.ID}), Topic: r.Topic, Partition: int32(r.Partition), Offset: r.Offset,
		Calls: r.Calls, Cursor: r.Cursor,
	})
	return fromJSON[call.Resent](a.GetJson(), t.refusal(ctx, err))
}

func fromJSON[R any](text []byte, err error) (response R, _ error) {
	if err == nil {
		err = json.Unmarshal(text, &response)
	}
	return response, err
}
