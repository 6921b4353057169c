package call

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

// UnknownOutcomeError means that the actor may have handled the message, or may still handle it. Its code is fault.RequestTimedOut.
type UnknownOutcomeError struct {
	RequestID string // repeat the request with it
	Cause     error
}

const unknownPrefix = "the outcome is unknown: "

// Error says how to retry.
func (e *UnknownOutcomeError) Error() string { return e.Unwrap().Error() }

// Unwrap returns the error as a *fault.Error that wraps Cause.
func (e *UnknownOutcomeError) Unwrap() error {
	return fault.New(fault.RequestTimedOut, unknownPrefix+"%w", e.Cause).
		WithHint("retry with the request id %s, which cannot take effect twice", e.RequestID)
}

const blockedPrefix = "the message waits, because a failed message blocks "

// Blocked returns the Cause of an UnknownOutcomeError for a call to a blocked actor. It is for implementations of Caller.
//
// Unstable: it may move to an internal package.
func Blocked(to Address, reason string) error { return fmt.Errorf(blockedPrefix+"%s: %s", to, reason) }

// IsBlocked reports whether a call has ended at once because its actor is blocked. The message waits for the actor, so the outcome is
// unknown.
func IsBlocked(err error) bool {
	cause := causeOf(err)
	return cause != nil && strings.HasPrefix(cause.Error(), blockedPrefix)
}

var retryBackoff = backoff.Policy{Min: 10 * time.Millisecond, Max: 500 * time.Millisecond, Jitter: 0.2}

// WithRetries is for implementations of Caller. It repeats the attempts of c until the outcome is known, an error is final, or the
// request's context or open ends. An application that is not running ends a request at once, unless an earlier attempt may have
// been delivered.
func WithRetries(open context.Context, c Caller) Caller { return retrying{open, c} }

type retrying struct {
	open    context.Context
	attempt Caller
}

// CallActor implements Caller.
func (c retrying) CallActor(ctx context.Context, r Request) (reply []byte, err error) {
	err = c.deliver(ctx, r, func(ctx context.Context, r Request) (err error) {
		reply, err = c.attempt.CallActor(ctx, r)
		return err
	})
	return reply, err
}

// SendToActor implements Caller.
func (c retrying) SendToActor(ctx context.Context, r Request) error {
	return c.deliver(ctx, r, c.attempt.SendToActor)
}

// ActorState implements Caller.
func (c retrying) ActorState(ctx context.Context, a Address) (Snapshot, error) {
	if err := a.Check(); err != nil {
		return Snapshot{}, err
	}
	return read(ctx, c, a, c.attempt.ActorState)
}

// ActorTypes implements Caller.
func (c retrying) ActorTypes(ctx context.Context, app string) ([]Type, error) {
	return read(ctx, c, app, c.attempt.ActorTypes)
}

// ListActors implements Caller.
func (c retrying) ListActors(ctx context.Context, s Scan) (Page, error) {
	return read(ctx, c, s, c.attempt.ListActors)
}

func (c retrying) retry(ctx context.Context, try func(context.Context) (bool, error)) error {
	if c.open.Err() != nil {
		return fault.New(fault.Closing, "the client is closed")
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	ctx, cancel := WithTimeout(ctx)
	defer cancel()
	defer context.AfterFunc(c.open, cancel)()
	return backoff.Retry(ctx, retryBackoff, func() (bool, error) { return try(ctx) })
}

func read[Q, R any](ctx context.Context, c retrying, q Q, attempt func(context.Context, Q) (R, error)) (result R, err error) {
	err = c.retry(ctx, func(ctx context.Context) (_ bool, err error) {
		result, err = attempt(ctx, q)
		code := fault.CodeOf(err)
		return code.Retryable() && code != fault.AppNotRunning, err
	})
	return result, err
}

func (c retrying) deliver(ctx context.Context, r Request, attempt func(context.Context, Request) error) error {
	if r.RequestID == "" {
		r.RequestID = NewRequestID()
	}
	if err := r.Check(); err != nil {
		return err
	}
	return c.untilKnown(ctx, r.RequestID, func(ctx context.Context) error { return attempt(ctx, r) })
}

func (c retrying) untilKnown(ctx context.Context, requestID string, attempt func(context.Context) error) error {
	var progress delivery
	err := c.retry(ctx, func(ctx context.Context) (bool, error) {
		err := attempt(ctx)
		return progress.retryAfter(err), err
	})
	if progress.doubt != nil {
		return &UnknownOutcomeError{RequestID: requestID, Cause: progress.doubt}
	}
	return err
}

// stoppedAttempts is how often a request with an unknown outcome finds its application not running before it gives up. That takes
// some seconds, in which a restarted node starts its applications.
const stoppedAttempts = 10

// delivery is what the attempts of a request have shown.
type delivery struct {
	doubt     error // why the outcome is unknown; nil if it is known
	explained bool  // doubt comes from a node, and says more than later errors
	stopped   int
}

func (d *delivery) retryAfter(err error) bool {
	switch code := fault.CodeOf(err); {
	case err == nil, code == fault.ActorFailed, code == fault.InvalidRecord, code == fault.RequestIDReused, code == fault.ConditionFailed:
		d.doubt = nil
		return false
	case code == fault.AppNotRunning:
		d.stopped++
		return d.doubt != nil && d.stopped < stoppedAttempts
	case IsBlocked(err):
		d.doubt = causeOf(err)
		return false
	case code == fault.TooManyCalls, code == fault.ThrottlingQuotaExceeded:
		return true
	case code.Retryable(), code == fault.Unknown:
		if !d.explained {
			cause := causeOf(err)
			d.doubt, d.explained = cmp.Or(cause, err), cause != nil
		}
		return code.Retryable()
	}
	return false
}

// causeOf returns the Cause of an UnknownOutcomeError, also of one that has arrived as text. For any other error it is nil.
func causeOf(err error) error {
	if unknown, ok := errors.AsType[*UnknownOutcomeError](err); ok {
		return unknown.Cause
	}
	if f, ok := errors.AsType[*fault.Error](err); ok && strings.HasPrefix(f.Message, unknownPrefix) {
		return errors.New(f.Message[len(unknownPrefix):])
	}
	return nil
}
