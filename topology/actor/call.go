package actor

import (
	"context"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Caller reaches actors from outside their topology: a cluster.Member, a client.Client or a host.Host.
type Caller = call.Caller

// CallOption changes a Call, Send or State.
type CallOption interface{ applyToCall(*callOptions) }

type callOptions struct {
	requestID string
	wait      bool
}

type callOption func(*callOptions)

func (f callOption) applyToCall(o *callOptions) { f(o) }

// RequestID names a Call or Send, so that repeating it, even from another process, has no second effect and gets the same reply. Without
// it, only the caller's own retries share an id.
func RequestID(id string) CallOption { return callOption(func(o *callOptions) { o.requestID = id }) }

// WaitRunning waits for an application that is unknown or not running, instead of failing at once.
func WaitRunning() CallOption { return callOption(func(o *callOptions) { o.wait = true }) }

// Call delivers a message to an actor, and returns its reply once that step is committed: the zero R if the handler gives none. It
// retries until ctx ends, or for 30 seconds without a deadline. A handler uses Ask instead. Errors are those of Caller.CallActor;
// that of a refused message wraps a *Refusal. For a type with methods, t is the method.
func Call[S, M, R any](ctx context.Context, c Caller, app string, t Type[S, M, R], id string, m M, opts ...CallOption) (reply R, _ error) {
	o := callOptionsOf(opts)
	r, err := t.request(app, id, m, o)
	if err != nil {
		return reply, err
	}
	var encoded []byte
	err = o.run(ctx, func(ctx context.Context) (err error) {
		encoded, err = c.CallActor(ctx, r)
		return err
	})
	if reason, ok := call.RefusalReason(err); ok {
		return reply, call.Refused(&Refusal{Reason: reason})
	}
	if err != nil || len(encoded) == 0 {
		return reply, err
	}
	if reply, err = t.Reply.Decode(encoded, infosOf(app, t.Name, t.Method).reply); err != nil {
		return reply, fmt.Errorf("%s has handled the call, but its reply cannot be decoded: %w", r.To, err)
	}
	return reply, nil
}

// Send returns once a message is durable in an actor's mailbox. A handler uses Tell instead. Errors are those of Caller.SendToActor.
func Send[S, M, R any](ctx context.Context, c Caller, app string, t Type[S, M, R], id string, m M, opts ...CallOption) error {
	o := callOptionsOf(opts)
	r, err := t.request(app, id, m, o)
	if err != nil {
		return err
	}
	return o.run(ctx, func(ctx context.Context) error { return c.SendToActor(ctx, r) })
}

// State reads an actor's committed state, which includes the effect of every Call that has returned. found is false if it has none.
// Errors are those of Caller.ActorState.
func State[S, M, R any](
	ctx context.Context, c Caller, app string, t Type[S, M, R], id string, opts ...CallOption,
) (state S, found bool, _ error) {
	if err := t.Check(); err != nil {
		return state, false, err
	}
	var snapshot call.Snapshot
	of := call.Address{App: app, Type: t.Name, ID: id}
	err := callOptionsOf(opts).run(ctx, func(ctx context.Context) (err error) {
		snapshot, err = c.ActorState(ctx, of)
		return err
	})
	if err != nil || snapshot.State == nil {
		return state, false, err
	}
	if state, err = t.State.Decode(snapshot.State, infosOf(app, t.Name, t.Method).state); err != nil {
		return state, false, fmt.Errorf("decode the state of %s: %w", of, err)
	}
	return state, true, nil
}

func (t Type[S, M, R]) request(app, id string, m M, o callOptions) (r call.Request, err error) {
	if err := t.Check(); err != nil {
		return r, err
	}
	r = call.Request{To: call.Address{App: app, Type: t.Name, ID: id}, Method: t.Method, RequestID: o.requestID}
	if r.Message, err = t.Message.Append(nil, infosOf(app, t.Name, t.Method).message, m); err != nil {
		return r, fmt.Errorf("encode the message for %s: %w", r.To, err)
	}
	return r, nil
}

func callOptionsOf(opts []CallOption) (o callOptions) {
	for _, opt := range opts {
		opt.applyToCall(&o)
	}
	return o
}

var startBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: 100 * time.Millisecond}

// run repeats a request only after errors that mean that nothing was delivered.
func (o callOptions) run(ctx context.Context, request func(context.Context) error) error {
	if !o.wait {
		return request(ctx)
	}
	ctx, cancel := call.WithTimeout(ctx)
	defer cancel()
	return backoff.Retry(ctx, startBackoff, func() (bool, error) {
		err := request(ctx)
		code := fault.CodeOf(err)
		return code == fault.UnknownApp || code == fault.UnknownActorType || code == fault.AppNotRunning, err
	})
}
