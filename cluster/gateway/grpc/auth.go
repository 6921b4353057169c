package grpc

import (
	"context"
	"slices"
	"strings"
	"time"

	rpc "google.golang.org/grpc"
	healthv1 "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
)

// healthMethods is the prefix of the methods that need no authentication.
var healthMethods = "/" + healthv1.Health_ServiceDesc.ServiceName + "/"

// principalKey is the context key of a call's principal, which is nil for an unauthenticated call.
type principalKey struct{}

func principalOf(ctx context.Context) *caller.Principal {
	p, _ := ctx.Value(principalKey{}).(*caller.Principal)
	return p
}

// isStranger reports whether a call is unauthenticated although the listener requires authentication.
func isStranger(ctx context.Context) bool {
	p, asked := ctx.Value(principalKey{}).(*caller.Principal)
	return asked && p == nil
}

// doorway registers services so that a unary call is authenticated and admitted before its message is read. Interceptors would
// run too late for that.
type doorway struct {
	*rpc.Server
	d *door
}

// RegisterService implements grpc.ServiceRegistrar.
func (w doorway) RegisterService(service *rpc.ServiceDesc, impl any) {
	guarded := *service
	guarded.Methods = slices.Clone(service.Methods)
	for i, m := range service.Methods {
		method := "/" + service.ServiceName + "/" + m.MethodName
		guarded.Methods[i].Handler = func(srv any, ctx context.Context, read func(any) error, next rpc.UnaryServerInterceptor) (any, error) {
			ctx, leave, err := w.d.enter(ctx, method)
			if err != nil {
				return nil, err
			}
			defer leave()
			s := memoryOf(ctx)
			if err := s.open(ctx, true); err != nil {
				return nil, w.d.begin(method)(nil, err)
			}
			defer s.finish()
			return m.Handler(srv, ctx, func(request any) error { return wire.StatusOf(s.receive(ctx, request, read)) }, next)
		}
	}
	w.Server.RegisterService(&guarded, impl)
}

// enter authenticates a call, and puts its principal into the context. Call leave when the call ends. The error is a gRPC status.
func (d *door) enter(ctx context.Context, method string) (_ context.Context, leave func(), err error) {
	if !d.o.Security.Enabled() {
		return ctx, func() {}, nil
	}
	c := connOf(ctx)
	defer func() {
		c.decided.Add(1)
		if panicked := recover(); panicked != nil || err != nil {
			err = d.begin(method)(panicked, err)
		}
	}()
	if c.lacksTLS {
		return nil, nil, fault.New(fault.AuthenticationFailed, "this listener speaks TLS only, and the client has connected without it").
			WithHint("connect with TLS, and give the client the certificate of the node's authority (CA)")
	}
	if d.o.Security.Authenticator == nil {
		return ctx, func() {}, nil
	}
	var p *caller.Principal
	shown, open := metadata.ValueFromIncomingContext(ctx, wire.Authorization), strings.HasPrefix(method, healthMethods)
	if !open || c.session.HasCredentials(shown) {
		p, err = c.session.Login(ctx, shown)
	}
	ctx = context.WithValue(ctx, principalKey{}, p)
	if err == nil && p != nil || !open {
		return ctx, func() {}, err
	}
	leave = func() { c.checks.Add(-1) }
	if c.checks.Add(1) > preAuthChecks {
		leave()
		return nil, nil, fault.New(fault.ThrottlingQuotaExceeded, "%d health calls are open on this connection", preAuthChecks).
			WithHint("send them one at a time, or authenticate")
	}
	return ctx, leave, nil
}

// over returns an error if a call's authentication is no longer valid. It returns nil for a nil principal.
func (d *door) over(p *caller.Principal) error {
	if p == nil {
		return nil
	}
	return d.o.Security.Authenticator.Check(p)
}

// tellOver says in the trailer that a call failed because its credentials expired while it ran, so a retry with a new token may
// succeed. If the certificate has expired, it closes the connection.
func (d *door) tellOver(ctx context.Context, err error) {
	if fault.CodeOf(err) == fault.AuthenticationFailed && d.over(principalOf(ctx)) != nil && !connOf(ctx).session.CloseIfExpired() {
		_ = rpc.SetTrailer(ctx, metadata.Pairs(wire.LoginOver, "true")) // fails only if the call has ended
	}
}

// waitWithin shortens a wait so that it ends when the credentials expire: later records could not be returned.
func (d *door) waitWithin(who broker.Who, wait time.Duration) time.Duration {
	if p := who.Principal; p != nil {
		if left := p.Expires.Sub(d.o.Now()); left > 0 {
			return min(wait, left)
		}
	}
	return wait
}

// stillReads checks after a long wait that who may still read the topic: the ACLs were checked when the wait began.
func (d *door) stillReads(who broker.Who, of broker.TopicRef) error {
	if who.Principal == nil {
		return nil
	}
	if !of.ID.IsZero() {
		t, err := d.port.Topic(who, of)
		if err != nil {
			return err
		}
		of.Name = t.Name
	}
	return d.port.Authorize(who, access.Read, access.Resource{Kind: access.Topic, Name: of.Name})
}
