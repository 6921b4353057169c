package call

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

const (
	// DefaultTimeout bounds a request whose context has no deadline.
	DefaultTimeout = 30 * time.Second
	// MaxTimeout bounds every request with its retries, so that none outlasts the actor's memory of its request id.
	MaxTimeout = 5 * time.Minute
	// MaxRequestIDBytes is the length limit of a request id.
	MaxRequestIDBytes = 128
)

// Caller reaches the actors of a cluster. cluster.Member, client.Client and host.Host implement it. All methods block, and are safe
// for concurrent use. Errors of all: fault.UnknownApp, fault.UnknownActorType, fault.InvalidRequest, fault.TopicDenied.
type Caller interface {
	// CallActor delivers a message, and returns the reply once the actor's step is committed. Errors: fault.AppNotRunning,
	// fault.ActorFailed, fault.InvalidRecord if the actor cannot decode the message or lacks its method, fault.RecordTooLarge,
	// fault.RequestIDReused, fault.TooManyCalls, *UnknownOutcomeError.
	CallActor(ctx context.Context, r Request) (reply []byte, err error)
	// SendToActor returns once a message is durable in the actor's mailbox. The application need not be running. Errors:
	// fault.RecordTooLarge, fault.TooManyCalls, *UnknownOutcomeError.
	SendToActor(ctx context.Context, r Request) error
	// ActorState reads an actor's committed state, which includes the effect of every call that has returned. Error:
	// fault.AppNotRunning.
	ActorState(ctx context.Context, a Address) (Snapshot, error)
	// ActorTypes lists the actor types of an application, or of all for "", sorted by application and name.
	ActorTypes(ctx context.Context, app string) ([]Type, error)
	// ListActors reads one page of the actors of a type that have state. A job can list only its own.
	ListActors(ctx context.Context, s Scan) (Page, error)
}

// Address identifies one actor.
type Address struct{ App, Type, ID string }

// String names the actor's type and application. It omits the id, which is a record key and must not be logged.
func (a Address) String() string {
	return fmt.Sprintf("actor %.100q of application %.100q", a.Type, a.App)
}

// Check validates the type and the id. Error: fault.InvalidRequest.
func (a Address) Check() error { return cmp.Or(mailbox.CheckType(a.Type), mailbox.CheckID(a.ID)) }

// Request is a message for an actor.
type Request struct {
	To      Address
	Message []byte
	Method  string // empty for a type without methods

	// RequestID makes retries safe: a second request with it, by the same user to the same actor, has no effect and gets the first
	// one's reply. Empty means a random one.
	RequestID string
}

// Check validates the request. Errors: fault.InvalidRequest, fault.RecordTooLarge.
func (r Request) Check() error {
	return cmp.Or(r.To.Check(), mailbox.CheckMethod(r.Method), CheckRequestID(r.RequestID), mailbox.CheckSize("the message", len(r.Message)))
}

// NewRequestID returns a random request id.
func NewRequestID() string { return rand.Text() }

// CheckRequestID returns fault.InvalidRequest unless every protocol can carry id unchanged.
func CheckRequestID(id string) error {
	if len(id) > MaxRequestIDBytes || strings.ContainsFunc(id, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return fault.New(fault.InvalidRequest, "the request id %.40q is invalid", id).
			WithHint("use up to %d printable ASCII characters without spaces, such as a UUID", MaxRequestIDBytes)
	}
	return nil
}

// WithTimeout applies DefaultTimeout and MaxTimeout to the context of a request.
func WithTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return context.WithTimeout(ctx, MaxTimeout)
	}
	return context.WithTimeout(ctx, DefaultTimeout)
}
