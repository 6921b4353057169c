package call

import (
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

// UnknownOutcomeError means that the actor may have handled the message, or may still handle it. Its code is fault.RequestTimedOut.
type UnknownOutcomeError struct {
	RequestID string // repeat the request with it
	Cause     error
}

// Error says how to retry.
func (e *UnknownOutcomeError) Error() string { return e.Unwrap().Error() }

// Unwrap returns the error as a *fault.Error that wraps Cause.
func (e *UnknownOutcomeError) Unwrap() error {
	return fault.New(fault.RequestTimedOut, "the outcome is unknown: %w", e.Cause).
		WithHint("retry with the request id %s, which cannot take effect twice", e.RequestID)
}

var retryBackoff = backoff.Policy{Min: 10 * time.Millisecond, Max: 500 * time.Millisecond, Jitter: 0.2}

// Retry is for implementations of Caller. It repeats attempt with one request id until the outcome is known, an error is final, or
// ctx ends. An application that is not running ends it at once, unless an earlier attempt may have been delivered.
func Retry(ctx context.Context, r Request, attempt func(context.Context, Request) error) error {
	if r.RequestID == "" {
		r.RequestID = NewRequestID()
	}
	if err := errors.Join(ctx.Err(), CheckRequestID(r.RequestID)); err != nil {
		return err
	}
	ctx, cancel := WithTimeout(ctx)
	defer cancel()
	uncertain := false
	err := backoff.Retry(ctx, retryBackoff, func() (bool, error) {
		err := attempt(ctx, r)
		switch code := fault.CodeOf(err); code {
		case fault.None, fault.ActorFailed, fault.InvalidRecord, fault.RequestIDReused:
			uncertain = false
			return false, err
		case fault.AppNotRunning:
			return uncertain, err
		case fault.TooManyCalls, fault.ThrottlingQuotaExceeded:
			return true, err
		default:
			uncertain = uncertain || code.Retryable() || code == fault.Unknown
			return code.Retryable(), err
		}
	})
	if !uncertain {
		return err
	}
	if unknown, ok := errors.AsType[*UnknownOutcomeError](err); ok {
		return unknown
	}
	if errors.Is(err, fault.RequestTimedOut) && ctx.Err() != nil { // the node's own text would say everything twice
		err = ctx.Err()
	}
	return &UnknownOutcomeError{RequestID: r.RequestID, Cause: err}
}
