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

// healthMethods begin the names of the calls that need no login.
var healthMethods = "/" + healthv1.Health_ServiceDesc.ServiceName + "/"

// principalKey finds who has logged in in the context of a call. A stranger has a nil one.
type principalKey struct{}

func principalOf(ctx context.Context) *caller.Principal {
	p, _ := ctx.Value(principalKey{}).(*caller.Principal)
	return p
}

// isStranger reports whether a call was let in without the login that its door asks for.
func isStranger(ctx context.Context) bool {
	p, asked := ctx.Value(principalKey{}).(*caller.Principal)
	return asked && p == nil
}

// doorway registers services so that a unary call logs in before its message is read. Interceptors run after that.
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
			return m.Handler(srv, ctx, read, next)
		}
	}
	w.Server.RegisterService(&guarded, impl)
}

// enter lets a call in, and puts who it is from into its context; leave is called at its end. The error is a status.
func (d *door) enter(ctx context.Context, method string) (_ context.Context, leave func(), err error) {
	if !d.o.Security.Enabled() {
		return ctx, func() {}, nil
	}
	c := connOf(ctx)
	defer func() {
		c.decided.Add(1)
		if panicked := recover(); panicked != nil || err != nil {
			err = d.begin(method, false)(panicked, err)
		}
	}()
	if c.lacksTLS {
		return nil, nil, fault.New(fault.AuthenticationFailed, "this door speaks TLS only, and the client has connected without it").
			WithHint("connect with TLS, and give the client the certificate of the member's authority (CA)")
	}
	if d.o.Security.Authenticator == nil {
		return ctx, func() {}, nil
	}
	var p *caller.Principal
	shown, open := metadata.ValueFromIncomingContext(ctx, wire.Authorization), strings.HasPrefix(method, healthMethods)
	if !open || c.visit.Shows(shown) {
		p, err = c.visit.Login(ctx, shown)
	}
	ctx = context.WithValue(ctx, principalKey{}, p)
	if err == nil && p != nil || !open {
		return ctx, func() {}, err
	}
	leave = func() { c.checks.Add(-1) }
	if c.checks.Add(1) > strangerChecks {
		leave()
		return nil, nil, fault.New(fault.ThrottlingQuotaExceeded, "%d calls of health are open on this connection", strangerChecks).
			WithHint("ask one after the other, or log in")
	}
	return ctx, leave, nil
}

// over says why the login of a call holds no more; nil: it does, or there is none.
func (d *door) over(p *caller.Principal) error {
	if p == nil {
		return nil
	}
	return d.o.Security.Authenticator.Check(p)
}

// tellOver says in the trailer that a call fails for a login that was good when it began: another call may bring a new token.
// For a new certificate the connection ends.
func (d *door) tellOver(ctx context.Context, err error) {
	if fault.CodeOf(err) == fault.AuthenticationFailed && d.over(principalOf(ctx)) != nil && !connOf(ctx).visit.Outlived() {
		_ = rpc.SetTrailer(ctx, metadata.Pairs(wire.LoginOver, "true")) // a call that is over has nobody to tell
	}
}

// waitWithin cuts a wait so that it ends with the login: what came later would be read for nobody.
func (d *door) waitWithin(who broker.Who, wait time.Duration) time.Duration {
	if p := who.Principal; p != nil {
		if left := p.Expires.Sub(d.o.Now()); left > 0 {
			return min(wait, left)
		}
	}
	return wait
}

// stillReads says why who may not have what a long wait has brought: the rules were asked when it began.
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
