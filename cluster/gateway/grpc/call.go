package grpc

import (
	"context"
	"fmt"
	"runtime/debug"
	"strings"
	"sync"
	"time"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
)

// callTimeout bounds a call that has no deadline.
const callTimeout = 30 * time.Second

// maxClientID bounds what a client may call itself, in bytes.
const maxClientID = 255

// call is around every unary call.
func (d *door) call(ctx context.Context, req any, info *rpc.UnaryServerInfo, next rpc.UnaryHandler) (answer any, err error) {
	end := d.begin(info.FullMethod)
	defer func() {
		d.tellOver(ctx, err)
		err = end(recover(), err)
	}()
	answer, err = d.meter(ctx, info.FullMethod, req, func(ctx context.Context) (any, error) {
		if r, ok := req.(*apiv1.ReadRequest); ok {
			return d.records.read(ctx, r)
		}
		return memoryOf(ctx).handle(ctx, req, next)
	})
	if err != nil {
		return nil, err
	}
	return answer, respond(ctx, answer)
}

// stream is around every stream.
func (d *door) stream(srv any, s rpc.ServerStream, info *rpc.StreamServerInfo, next rpc.StreamHandler) (err error) {
	ctx, leave, err := d.enter(s.Context(), info.FullMethod)
	if err != nil {
		return err
	}
	defer leave()
	end := d.begin(info.FullMethod)
	defer func() {
		d.tellOver(ctx, err)
		err = end(recover(), err)
	}()
	memory := memoryOf(ctx)
	if err := memory.open(ctx, !info.IsClientStream); err != nil {
		return err
	}
	defer memory.finish()
	// Returning ends the stream, and so what the handler waits for.
	w := &watched{ServerStream: s, d: d, ctx: ctx, who: principalOf(ctx), memory: memory}
	ended := d.beside(info.FullMethod, func() error { return next(srv, w) })
	draining := d.draining
	if strings.HasPrefix(info.FullMethod, ownMethods) {
		draining = nil // they see to it; streams of health and reflection know nothing of it
	}
	var recheck <-chan time.Time
	if w.who != nil {
		look := time.NewTicker(listener.RecheckInterval)
		defer look.Stop()
		recheck = look.C
	}
	for {
		select {
		case err := <-ended:
			return err
		case <-draining:
			return closing()
		case <-memory.aborted:
			return memory.abortErr
		case <-recheck:
			if err := d.over(w.who); err != nil {
				return err
			}
		}
	}
}

// watched is a stream whose messages are charged. No message passes once its login is over.
type watched struct {
	rpc.ServerStream
	d      *door
	ctx    context.Context
	who    *caller.Principal // nil: there is no login
	memory *callMemory
}

// Context implements grpc.ServerStream.
func (w *watched) Context() context.Context { return w.ctx }

// RecvMsg implements grpc.ServerStream.
func (w *watched) RecvMsg(m any) error {
	if err := w.memory.receive(w.ctx, m, w.ServerStream.RecvMsg); err != nil {
		return w.memory.causeOf(err)
	}
	return w.d.over(w.who)
}

// SendMsg implements grpc.ServerStream. So what the port has refused for a login that has just ended is not told as the refusal
// of one batch, which would be for good: the stream ends, and the next one may go on.
func (w *watched) SendMsg(m any) error {
	err := w.memory.awaitSending(w.ctx, m)
	if err == nil {
		err = w.d.over(w.who)
	}
	if err != nil {
		wire.Unsent(m)
		return w.memory.causeOf(err)
	}
	if err := w.ServerStream.SendMsg(m); err != nil {
		return w.memory.causeOf(err)
	}
	return nil
}

// ownMethods begin the names of this project's calls.
const ownMethods = "/millstream."

// begin counts a call; what it returns ends it, with what it panicked with if it did, and gives its status.
func (d *door) begin(method string) func(panicked any, err error) error {
	d.o.Observer.Began(method)
	begun := d.o.Now()
	return func(panicked any, err error) error {
		if panicked != nil {
			err = d.broken(method, panicked)
		}
		err = wire.StatusOf(err)
		d.o.Observer.Ended(method, status.Code(err).String(), d.o.Now().Sub(begun))
		return err
	}
}

// broken is the refusal of a call that panicked.
func (d *door) broken(method string, panicked any) error {
	d.o.Observer.Panicked(method)
	d.o.Logger.Error("grpc call panicked", "method", method, "err", fmt.Sprint(panicked), "stack", string(debug.Stack()))
	return fault.New(fault.Unknown, "the call failed unexpectedly").WithHint("the node's log says why")
}

// beside runs the receiving side of a stream; the channel has how it ended. A panic costs the stream.
func (d *door) beside(method string, receive func() error) <-chan error {
	ended := make(chan error, 1)
	d.wg.Go(func() {
		var err error
		defer func() {
			if p := recover(); p != nil {
				err = d.broken(method, p)
			}
			ended <- err
		}()
		err = receive()
	})
	return ended
}

// closing is what streams are told when the door ends.
func closing() error {
	return fault.New(fault.Closing, "the node is closing").WithHint("reconnect in a moment, or connect to another node")
}

// whoOf says where a call comes from.
func whoOf(ctx context.Context) broker.Who {
	who := broker.Who{Remote: "unknown", Principal: principalOf(ctx)}
	if p, ok := peer.FromContext(ctx); ok && p.Addr != nil {
		who.Remote = p.Addr.String()
	}
	for _, key := range []string{"client-id", "user-agent"} {
		if v := metadata.ValueFromIncomingContext(ctx, key); len(v) > 0 && v[0] != "" {
			who.ClientID = v[0][:min(len(v[0]), maxClientID)]
			break
		}
	}
	return who
}

// by is the deadline of a call's work: the call's, or callTimeout from now.
func (d *door) by(ctx context.Context) time.Time {
	if t, ok := ctx.Deadline(); ok {
		return t
	}
	return d.o.Now().Add(callTimeout)
}

// some refuses lists that are too long.
func (d *door) some(what string, n int) error {
	if n > d.o.MaxPartitions {
		return fault.New(fault.InvalidRequest, "%d %s in one request, at most %d are taken", n, what, d.o.MaxPartitions).
			WithHint("ask for fewer at a time")
	}
	return nil
}

// connections follows connections, as the transport tells of them.
type connections struct{ d *door }

// connKey finds the connection's state in a context.
type connKey struct{}

// connState is what calls of one connection leave with it: accounts to settle when it ends, after which gRPC
// looks at none of its messages.
type connState struct {
	mu       sync.Mutex
	accounts map[settler]struct{}
	ended    bool
}

// settler gives back what it holds. That does not block, and does nothing the second time.
type settler interface{ settle() }

// keep has a settled when the connection of ctx ends, or forgotten where drop is called first.
func keep(ctx context.Context, a settler) (drop func()) {
	c, ok := ctx.Value(connKey{}).(*connState)
	if !ok {
		return func() {}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		a.settle()
		return func() {}
	}
	c.accounts[a] = struct{}{}
	return func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.accounts, a)
	}
}

// TagConn implements stats.Handler.
func (c connections) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context {
	return context.WithValue(ctx, connKey{}, &connState{accounts: map[settler]struct{}{}})
}

// HandleConn implements stats.Handler.
func (c connections) HandleConn(ctx context.Context, s stats.ConnStats) {
	switch s.(type) {
	case *stats.ConnBegin:
		c.d.o.Observer.Opened()
	case *stats.ConnEnd:
		c.d.o.Observer.Closed()
		state := ctx.Value(connKey{}).(*connState)
		state.mu.Lock()
		defer state.mu.Unlock()
		state.ended = true
		for a := range state.accounts {
			a.settle()
		}
		clear(state.accounts)
	}
}

// TagRPC implements stats.Handler.
func (c connections) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }

// HandleRPC implements stats.Handler.
func (c connections) HandleRPC(context.Context, stats.RPCStats) {}
