package grpc

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// deadlineMargin is how long before its deadline a call of an actor gives up, so that the client gets the error with the request
// id rather than its own time-out.
const deadlineMargin = 20 * time.Millisecond

// actorCalls serves apiv1.Actors and apiv1.ActorOperations.
type actorCalls struct {
	apiv1.UnsafeActorsServer
	apiv1.UnsafeActorOperationsServer
	d *door
}

// CallActor implements apiv1.ActorsServer.
func (s *actorCalls) CallActor(ctx context.Context, r *apiv1.CallActorRequest) (*apiv1.CallActorResponse, error) {
	defer waits(ctx)()
	who := whoOf(ctx)
	if err := s.d.payUp(ctx, who, aRead); err != nil { // for earlier replies
		return nil, err
	}
	ctx, cancel := withDeadlineMargin(ctx)
	defer cancel()
	id := cmp.Or(r.RequestId, call.NewRequestID())
	pending, err := s.session(ctx).BeginCall(ctx, actorRequest(r.Actor, r.Message, id))
	if err != nil {
		return nil, err
	}
	r.Message = nil
	reply, err := s.await(ctx, pending)
	if err != nil {
		return nil, err
	}
	s.d.used(who, listener.Use{Fetched: len(reply)})
	return &apiv1.CallActorResponse{Reply: reply, RequestId: id}, nil
}

// SendToActor implements apiv1.ActorsServer.
func (s *actorCalls) SendToActor(ctx context.Context, r *apiv1.SendToActorRequest) (*apiv1.SendToActorResponse, error) {
	defer waits(ctx)()
	ctx, cancel := withDeadlineMargin(ctx)
	defer cancel()
	id := cmp.Or(r.RequestId, call.NewRequestID())
	pending, err := s.session(ctx).BeginSend(ctx, actorRequest(r.Actor, r.Message, id))
	if err != nil {
		return nil, err
	}
	r.Message = nil
	if _, err := s.await(ctx, pending); err != nil {
		return nil, err
	}
	return &apiv1.SendToActorResponse{RequestId: id}, nil
}

// await waits for the outcome of a call or a send. The service has charged its own copy of the message, so a slow actor takes no memory
// from other requests.
func (s *actorCalls) await(ctx context.Context, p *calls.Pending) ([]byte, error) {
	memoryOf(ctx).dropRequest()
	s.d.used(whoOf(ctx), listener.Use{Busy: p.Busy()})
	return p.Wait(ctx)
}

// GetActorState implements apiv1.ActorsServer.
func (s *actorCalls) GetActorState(ctx context.Context, r *apiv1.GetActorStateRequest) (*apiv1.GetActorStateResponse, error) {
	defer waits(ctx)()
	snapshot, err := s.session(ctx).ActorState(ctx, actorAddress(r.Actor))
	if err != nil {
		return nil, err
	}
	return &apiv1.GetActorStateResponse{Actor: actorSnapshot(snapshot)}, nil
}

// ListActorTypes implements apiv1.ActorsServer.
func (s *actorCalls) ListActorTypes(ctx context.Context, r *apiv1.ListActorTypesRequest) (*apiv1.ListActorTypesResponse, error) {
	types, err := s.session(ctx).ActorTypes(ctx, r.App)
	if err != nil {
		return nil, err
	}
	out := &apiv1.ListActorTypesResponse{}
	for _, t := range types {
		out.Types = append(out.Types, &apiv1.ListedActorType{
			App: t.App, Type: t.Name, Partitions: int32(t.Partitions), Status: string(t.Status), Job: t.Job, Blocked: int64(t.Blocked),
			Methods: t.Methods.Names(),
		})
	}
	return out, nil
}

// ListActors implements apiv1.ActorsServer.
func (s *actorCalls) ListActors(ctx context.Context, r *apiv1.ListActorsRequest) (*apiv1.ListActorsResponse, error) {
	if err := awaitPage(ctx, calls.PageBytes); err != nil {
		return nil, err
	}
	page, err := s.session(ctx).ListActors(ctx, call.Scan{App: r.App, Type: r.Type, Prefix: r.Prefix, Cursor: r.Cursor, Limit: int(r.Limit)})
	if err != nil {
		return nil, err
	}
	out := &apiv1.ListActorsResponse{Next: page.Next}
	for _, a := range page.Actors {
		out.Actors = append(out.Actors, actorSnapshot(a))
	}
	return out, nil
}

func (s *actorCalls) session(ctx context.Context) calls.Session {
	return s.d.o.Actors.As(whoOf(ctx), s.d.port)
}

func withDeadlineMargin(ctx context.Context) (context.Context, context.CancelFunc) {
	deadline, ok := ctx.Deadline()
	if !ok {
		return ctx, func() {}
	}
	return context.WithDeadline(ctx, deadline.Add(-min(deadlineMargin, time.Until(deadline)/10)))
}

func actorAddress(a *apiv1.ActorAddress) call.Address {
	return call.Address{App: a.GetApp(), Type: a.GetType(), ID: a.GetId()}
}

// actorRequest takes the method from TYPE.METHOD. It has no field of its own, because a node of release 0.3.0 would ignore that.
func actorRequest(a *apiv1.ActorAddress, message []byte, requestID string) call.Request {
	r := call.Request{To: actorAddress(a), Message: message, RequestID: requestID}
	if actorType, method, _ := strings.Cut(r.To.Type, "."); method != "" {
		r.To.Type, r.Method = actorType, method
	}
	return r
}

func actorSnapshot(s call.Snapshot) *apiv1.ActorSnapshot {
	out := &apiv1.ActorSnapshot{Id: s.ID, State: s.State}
	for _, t := range s.Timers {
		out.Timers = append(out.Timers, &apiv1.PendingActorTimer{Name: t.Name, DueMs: t.DueMs})
	}
	return out
}
