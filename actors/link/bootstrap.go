package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"time"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// maxPlainBytes is the largest message that is not a batch: greetings, and the messages of Contact.
const maxPlainBytes = 64 << 10

// maxContactRequests limits the concurrent requests of one connection.
const maxContactRequests = 4

// ErrSilent is wrapped by errors of Ask when no response came.
var ErrSilent = errors.New("does not answer")

var errNoMember = errors.New("does not speak as nodes do: name the address of its link, not one for clients")

// BootstrapOptions configure a Bootstrap. Listener and Contact have to be set.
type BootstrapOptions struct {
	// Listener is the listener of the future link. It must support deadlines, as those of package net do.
	Listener net.Listener
	Secret   []byte   // as in Options
	Secrets  *Secrets // as in Options
	// Contact handles the requests. Each must return when its context ends.
	Contact peerv1.ContactServer
	Logger  *slog.Logger // receives rejections; nil discards them
}

// Bootstrap is the endpoint on a link's port, used until the node has joined a cluster. It only serves Contact, and calls
// Contact on other nodes.
type Bootstrap struct {
	t                *transport
	logLimiter       logLimiter
	borrowedListener *borrowedListener
}

// OpenBootstrap opens a bootstrap endpoint. The caller keeps ownership of the listener. A secret is required except on the loopback
// interface.
func OpenBootstrap(o BootstrapOptions) (*Bootstrap, error) {
	t := &transport{o: Options{
		Cluster: "none", Member: 1, Listener: o.Listener, Secret: o.Secret, Secrets: o.Secrets, Logger: o.Logger, Contact: o.Contact,
		Receive: func(Arrival) {}, Addresses: func(context.Context, record.MemberID) ([]string, error) { return nil, nil },
	}.withDefaults(), codec: newCodec()}
	b := &Bootstrap{t: t}
	t.refusals = func(from string, why error) { b.logLimiter.warn(t.o.Logger, "link refused", from, why) }
	err := errors.Join(t.o.Validate(), t.o.validateTransport())
	if err == nil {
		err = t.makeCredentials()
	}
	if err == nil {
		b.borrowedListener, err = borrow(o.Listener)
	}
	if err != nil {
		return nil, fmt.Errorf("open the port of the link: %w", err)
	}
	t.server = t.newServer(maxPlainBytes, maxContactRequests,
		rpc.KeepaliveParams(keepalive.ServerParameters{MaxConnectionIdle: pingWait, Time: pingAfter, Timeout: pingWait}))
	peerv1.RegisterContactServer(t.server, o.Contact)
	t.serving.Go(func() {
		if err := t.server.Serve(newLimitListener(b.borrowedListener, t.refusals)); err != nil && !errors.Is(err, rpc.ErrServerStopped) {
			t.o.Logger.Error("link no longer accepts connections", "err", err)
		}
	})
	return b, nil
}

// Close ends all requests and waits for them. The listener stays open, so Open can take it over; connections in between wait in
// its backlog.
func (b *Bootstrap) Close() error {
	b.t.server.Stop()
	b.t.serving.Wait()
	return b.borrowedListener.giveBack()
}

// Ask sends a request to an address, and blocks at most until ctx ends. Its error completes a sentence that begins with the
// address, and wraps ErrSilent if no response came.
func (b *Bootstrap) Ask(ctx context.Context, address string, question func(context.Context, peerv1.ContactClient) error) error {
	var unreached atomic.Pointer[error]
	client, err := b.t.client(address, func(ctx context.Context) (net.Conn, error) {
		conn, err := b.t.try(ctx, address, 1)
		if err != nil && !errors.Is(err, errNeedsSecret) {
			unreached.Store(&err)
		}
		return conn, err
	})
	if err != nil {
		return fmt.Errorf("is no address: %w", err)
	}
	defer func() { _ = client.Close() }()
	err = question(ctx, peerv1.NewContactClient(client))
	if err == nil {
		return nil
	}
	return blame(err, unreached.Load())
}

// blame words the error of a request so that it can follow an address.
func blame(err error, unreached *error) error {
	var unknown *net.DNSError
	why := plain(err)
	switch code := status.Code(err); {
	case unreached != nil && errors.As(*unreached, &unknown) && unknown.IsNotFound:
		return fmt.Errorf("has a name that cannot be found: %w", unknown)
	case unreached != nil, code == codes.DeadlineExceeded, code == codes.Canceled:
		return fmt.Errorf("%w: %w", ErrSilent, why)
	case code == codes.Unavailable && strings.Contains(why.Error(), "secret") && !strings.HasPrefix(why.Error(), noTLS):
		return fmt.Errorf("cannot be spoken to: %w", why)
	case code == codes.Unavailable, code == codes.Unimplemented:
		return fmt.Errorf("%w: %w", errNoMember, why)
	}
	return fmt.Errorf("refuses: %w", why)
}

// answer passes a request to Contact, and logs rejections.
func (t *transport) answer(ctx context.Context, question any, _ *rpc.UnaryServerInfo, handle rpc.UnaryHandler) (
	answer any, err error,
) {
	defer func() {
		if r := recover(); r != nil {
			t.o.Logger.Error("contact panicked", "err", fmt.Sprint(r), "stack", string(debug.Stack()))
			err = status.Error(codes.Internal, "the request could not be handled")
		}
	}()
	answer, err = handle(ctx, question)
	if err == nil || ctx.Err() != nil {
		return answer, err
	}
	t.refusals(callerOf(ctx), err)
	return nil, status.Error(codes.FailedPrecondition, err.Error())
}

// borrowedListener is a borrowed listener, which its owner continues to use.
type borrowedListener struct {
	net.Listener
	clock interface{ SetDeadline(time.Time) error }
	over  atomic.Bool
}

func borrow(l net.Listener) (*borrowedListener, error) {
	clock, ok := l.(interface{ SetDeadline(time.Time) error })
	if !ok {
		return nil, fmt.Errorf("a listener of type %T knows no deadline", l)
	}
	return &borrowedListener{Listener: l, clock: clock}, nil
}

// Accept implements net.Listener.
func (l *borrowedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil || !l.over.Load() {
		return conn, err
	}
	return nil, net.ErrClosed
}

// Close implements net.Listener. It only interrupts Accept.
func (l *borrowedListener) Close() error {
	if l.over.Swap(true) {
		return nil
	}
	return l.clock.SetDeadline(time.Unix(1, 0))
}

func (l *borrowedListener) giveBack() error { return l.clock.SetDeadline(time.Time{}) }
