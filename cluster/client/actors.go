package client

import (
	"context"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// ActorTransport is a Transport that reaches virtual actors. It is apart from Transport so that earlier transports stay whole.
type ActorTransport interface {
	// Actors returns a caller that makes one attempt for each request.
	Actors() call.Caller
}

var _ call.Caller = (*Client)(nil)

// CallActor delivers a message to a virtual actor and returns its reply; actor.Call is the typed form. See call.Caller.
func (c *Client) CallActor(ctx context.Context, r call.Request) ([]byte, error) {
	actors, err := c.actors()
	if err != nil {
		return nil, err
	}
	return actors.CallActor(ctx, r)
}

// SendToActor puts a message into a virtual actor's mailbox; actor.Send is the typed form. See call.Caller.
func (c *Client) SendToActor(ctx context.Context, r call.Request) error {
	actors, err := c.actors()
	if err != nil {
		return err
	}
	return actors.SendToActor(ctx, r)
}

// ActorState reads a virtual actor's committed state; actor.State is the typed form. See call.Caller.
func (c *Client) ActorState(ctx context.Context, a call.Address) (call.Snapshot, error) {
	actors, err := c.actors()
	if err != nil {
		return call.Snapshot{}, err
	}
	return actors.ActorState(ctx, a)
}

// ActorTypes lists the actor types of an application, or of all for "". See call.Caller.
func (c *Client) ActorTypes(ctx context.Context, app string) ([]call.Type, error) {
	actors, err := c.actors()
	if err != nil {
		return nil, err
	}
	return actors.ActorTypes(ctx, app)
}

// ListActors reads one page of the actors of a type. See call.Caller.
func (c *Client) ListActors(ctx context.Context, s call.Scan) (call.Page, error) {
	actors, err := c.actors()
	if err != nil {
		return call.Page{}, err
	}
	return actors.ListActors(ctx, s)
}

// ActorOperator returns the requests that inspect and repair actors. They are retried like those of call.Caller.
//
// Unstable: see call.Operator.
func (c *Client) ActorOperator() call.Operator {
	var attempt call.Caller
	if t, ok := c.t.(ActorTransport); ok {
		attempt = t.Actors()
	}
	return call.WithRetries(c.stopped, attempt).(call.Operator)
}

func (c *Client) actors() (call.Caller, error) {
	t, ok := c.t.(ActorTransport)
	if !ok {
		return nil, fault.New(fault.UnsupportedVersion, "the transport of this client cannot reach actors")
	}
	return call.WithRetries(c.stopped, t.Actors()), nil
}
