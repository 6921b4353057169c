package calls

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Authorizer checks ACLs. A node's guarded port implements it.
type Authorizer interface {
	Authorize(who caller.Who, op access.Operation, r access.Resource) error
	Operations(who caller.Who, r access.Resource) access.Operations
}

// Session is the service for one client. It makes one attempt for each request; see call.WithRetries.
type Session struct {
	s    *Service
	who  caller.Who
	acls Authorizer // nil: everything is allowed
	user string     // the scope of its request ids
}

var _ call.Caller = Session{}

// As returns the session of a node's client.
func (s *Service) As(who caller.Who, acls Authorizer) Session {
	c := Session{s: s, who: who, acls: acls}
	if who.Principal != nil {
		c.user = who.Principal.Name
	}
	return c
}

// Unchecked returns the session of a job, whose cluster authorizes the access to the topics.
func (s *Service) Unchecked(user string) Session { return Session{s: s, user: user} }

// CallActor implements call.Caller.
func (c Session) CallActor(ctx context.Context, r call.Request) ([]byte, error) {
	p, err := c.BeginCall(ctx, r)
	if err != nil {
		return nil, err
	}
	return p.Wait(ctx)
}

// SendToActor implements call.Caller.
func (c Session) SendToActor(ctx context.Context, r call.Request) error {
	p, err := c.BeginSend(ctx, r)
	if err == nil {
		_, err = p.Wait(ctx)
	}
	return err
}

// BeginCall queues a copy of a call's message. Unless it fails, the caller must Wait.
func (c Session) BeginCall(ctx context.Context, r call.Request) (*Pending, error) {
	return c.beginMetered(ctx, mailbox.Call, r)
}

// BeginSend is BeginCall for a message without a reply.
func (c Session) BeginSend(ctx context.Context, r call.Request) (*Pending, error) {
	return c.beginMetered(ctx, mailbox.Send, r)
}

func (c Session) begin(ctx context.Context, kind mailbox.Kind, r call.Request) (*Pending, error) {
	began := time.Now()
	if err := r.Check(); err != nil {
		return nil, err
	}
	t, err := c.resolve(ctx, r.To.App, r.To.Type, access.Write)
	if err != nil {
		return nil, err
	}
	busy := time.Since(began) // the status may come from another node
	if kind == mailbox.Call {
		if err := checkRunning(t.App, c.s.status(ctx, t.App).status); err != nil {
			return nil, err
		}
	}
	began = time.Now()
	if r.RequestID == "" {
		r.RequestID = call.NewRequestID()
	}
	// The payload is never null, because some protocols cannot tell null from empty.
	payload := append([]byte{}, r.Message...)
	p, err := c.s.submit(c.who, t, mailbox.Message{
		Kind: kind, ID: r.To.ID, Method: r.Method, Payload: payload, User: c.user, RequestID: r.RequestID,
	})
	if err == nil {
		p.busy = busy + time.Since(began)
	}
	return p, err
}

// resource is what ACLs name for an operation on an actor type. Reading and describing are as for every store and application.
// Calls have a name without a topic: write on the mailbox itself would allow forged timers, senders and users.
func resource(app, actorType string, op access.Operation) access.Resource {
	r := access.Resource{Kind: access.Topic, Name: app + "-"}
	switch op {
	case access.Write:
		r.Name += "calls." + actorType
	case access.Read:
		r.Name += mailbox.StateStore(actorType) + "-changelog"
	}
	return r
}

// sees reports whether the client may know of an actor type.
func (c Session) sees(app, actorType string) bool {
	may := func(op access.Operation) bool { return c.acls.Operations(c.who, resource(app, actorType, op)).Has(op) }
	return c.acls == nil || may(access.Write) || may(access.Read) || may(access.Describe)
}
