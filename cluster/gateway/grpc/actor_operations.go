package grpc

import (
	"context"
	"encoding/json"

	"github.com/millstream-io/millstream/cluster/internal/calls"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// DescribeActor implements apiv1.ActorOperationsServer.
func (s *actorCalls) DescribeActor(ctx context.Context, r *apiv1.DescribeActorRequest) (*apiv1.DescribeActorResponse, error) {
	if err := awaitPage(ctx, calls.PageBytes); err != nil {
		return nil, err
	}
	defer waits(ctx)()
	text, err := asJSON(s.session(ctx).DescribeActor(ctx, actorAddress(r.Actor), r.Brief))
	if err != nil {
		return nil, err
	}
	return &apiv1.DescribeActorResponse{Json: text}, nil
}

// ListBlockedActors implements apiv1.ActorOperationsServer.
func (s *actorCalls) ListBlockedActors(ctx context.Context, r *apiv1.ListBlockedActorsRequest) (*apiv1.ListBlockedActorsResponse, error) {
	if err := awaitPage(ctx, calls.PageBytes); err != nil {
		return nil, err
	}
	defer waits(ctx)()
	text, err := asJSON(s.session(ctx).ListBlockedActors(ctx, call.Scan{App: r.App, Type: r.Type, Cursor: r.Cursor, Limit: int(r.Limit)}))
	if err != nil {
		return nil, err
	}
	return &apiv1.ListBlockedActorsResponse{Json: text}, nil
}

// ControlActors implements apiv1.ActorOperationsServer.
func (s *actorCalls) ControlActors(ctx context.Context, r *apiv1.ControlActorsRequest) (*apiv1.ControlActorsResponse, error) {
	defer waits(ctx)()
	ctx, cancel := withDeadlineMargin(ctx)
	defer cancel()
	outcome, err := s.session(ctx).ControlActors(ctx, call.Command{
		To: actorAddress(r.Actor), Verb: r.Command, All: r.All, State: r.State, RequestID: r.RequestId,
		IfStateVersion: r.IfStateVersion, IfOffset: r.IfOffset, AsOf: r.AsOf,
	})
	if err != nil {
		return nil, err
	}
	return &apiv1.ControlActorsResponse{Actors: outcome.Actors, Blocked: outcome.Blocked, RequestId: outcome.RequestID}, nil
}

// ResendDeadLetters implements apiv1.ActorOperationsServer.
func (s *actorCalls) ResendDeadLetters(ctx context.Context, r *apiv1.ResendDeadLettersRequest) (*apiv1.ResendDeadLettersResponse, error) {
	defer waits(ctx)()
	ctx, cancel := withDeadlineMargin(ctx)
	defer cancel()
	of := actorAddress(r.Actor)
	text, err := asJSON(s.session(ctx).ResendDeadLetters(ctx, call.Resend{
		App: of.App, Type: of.Type, ID: of.ID, Topic: r.Topic, Partition: int(r.Partition), Offset: r.Offset, Calls: r.Calls, Cursor: r.Cursor,
	}))
	if err != nil {
		return nil, err
	}
	return &apiv1.ResendDeadLettersResponse{Json: text}, nil
}

func asJSON(response any, err error) ([]byte, error) {
	if err != nil {
		return nil, err
	}
	return json.Marshal(response)
}
