package link

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"

	"github.com/millstream-io/millstream/proto/api/wire"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
)

// Sizes of the transport, in bytes. The window of a stream bounds what was sent and not read.
const (
	streamWindow = 1 << 20
	connWindow   = 4 << 20
	ioBuffer     = 64 << 10
	headerBytes  = 8 << 10
)

// Keep-alive times. The receiver pings a peer that has been silent for pingAfter, and closes the connection if no response comes
// within pingWait. The dialer detects failure by bytes that stay unacknowledged for pingWait; when idle, it pings after
// dialledPingAfter, which is gRPC's minimum. Framed lanes use the same times, but send keep-alives unprompted.
const (
	pingAfter        = 2 * time.Second
	pingWait         = 3 * time.Second
	dialledPingAfter = 10 * time.Second
)

// pace holds the keep-alive times of framed lanes. Tests shorten them.
type pace struct{ after, wait, dialledAfter time.Duration }

// transport is the Carrier over TCP. Its lanes are framed if both sides support that, and otherwise gRPC streams.
type transport struct {
	o       Options
	creds   credentials.TransportCredentials
	secrets *Secrets // nil: no TLS
	codec   codec
	framing uint32 // the version that is offered and accepted; 0: none
	pace    pace

	server   *rpc.Server
	in       Inbound
	serving  sync.WaitGroup
	refusals func(from string, why error)
}

// Open opens a link over TCP. Beyond the loopback interface a secret is required.
func Open(o Options) (Link, error) {
	return open(o, framing, pace{pingAfter, pingWait, dialledPingAfter})
}

func open(o Options, framing uint32, p pace) (Link, error) {
	t := &transport{o: o.withDefaults(), codec: newCodec(), framing: framing, pace: p}
	err := o.validateTransport()
	if err == nil {
		err = t.makeCredentials()
	}
	if err != nil {
		if o.Listener != nil {
			_ = o.Listener.Close()
		}
		return nil, fmt.Errorf("open link: %w", err)
	}
	return Over(o, t)
}

// maxBatchBytes is the largest batch that is read.
func (o *Options) maxBatchBytes() int { return o.MaxMessageBytes + o.BatchBytes }

// validateTransport checks what only this carrier needs.
func (o Options) validateTransport() error {
	switch {
	case o.Listener == nil:
		return errors.New("no Listener is given")
	case o.Addresses == nil:
		return errors.New("no Addresses are given")
	case !o.secured() && !isLocal(o.Listener.Addr()):
		return fmt.Errorf("%s can be reached from other machines, so the link needs a cluster secret", o.Listener.Addr())
	}
	return nil
}

// isLocal reports whether only this machine reaches an address.
func isLocal(a net.Addr) bool {
	tcp, ok := a.(*net.TCPAddr)
	return !ok || tcp.IP.IsLoopback()
}

// newServer returns a gRPC server with limits on the message size and on the streams per connection.
func (t *transport) newServer(bytes int, streams uint32, more ...rpc.ServerOption) *rpc.Server {
	return rpc.NewServer(append(more,
		rpc.Creds(t.creds), rpc.ForceServerCodecV2(t.codec), rpc.UnaryInterceptor(t.answer),
		rpc.MaxRecvMsgSize(bytes), rpc.MaxConcurrentStreams(streams),
		rpc.MaxHeaderListSize(headerBytes), rpc.ConnectionTimeout(t.o.DialTimeout), rpc.WaitForHandlers(true),
	)...)
}

// Serve implements Carrier.
func (t *transport) Serve(in Inbound) {
	t.in, t.refusals = in, in.Refused
	t.server = t.newServer(t.o.maxBatchBytes(), Lanes,
		rpc.StaticStreamWindowSize(streamWindow), rpc.StaticConnWindowSize(connWindow),
		rpc.ReadBufferSize(ioBuffer), rpc.WriteBufferSize(ioBuffer),
		experimental.BufferPool(wire.Buffers()),
		rpc.KeepaliveParams(keepalive.ServerParameters{Time: pingAfter, Timeout: pingWait}),
		rpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: pingAfter, PermitWithoutStream: true}),
	)
	peerv1.RegisterLinkServer(t.server, &lanes{t: t})
	if t.o.Contact != nil {
		peerv1.RegisterContactServer(t.server, t.o.Contact)
	}
	t.serving.Go(func() {
		err := t.server.Serve(newLimitListener(t.o.Listener, in.Refused))
		if err != nil && !errors.Is(err, rpc.ErrServerStopped) {
			t.o.Logger.Error("link no longer accepts connections", "err", err)
		}
	})
}

// Close implements Carrier.
func (t *transport) Close() {
	if t.server == nil {
		_ = t.o.Listener.Close()
		return
	}
	t.server.Stop() // closes the listener and waits for the handlers, and for framed lanes
	t.serving.Wait()
}

// reach dials the addresses in order, resolving names each time, and returns the first connection. Each address gets an equal
// share of the remaining time.
func (t *transport) reach(ctx context.Context, addresses []string) (net.Conn, error) {
	var errs []error
	for i, a := range addresses {
		conn, err := t.try(ctx, a, len(addresses)-i)
		if err == nil {
			return conn, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

var errNeedsSecret = errors.New("is another machine, so the link needs a cluster secret")

// try connects to the first of some addresses.
func (t *transport) try(ctx context.Context, address string, of int) (net.Conn, error) {
	if end, ok := ctx.Deadline(); ok {
		part, cancel := context.WithTimeout(ctx, time.Until(end)/time.Duration(of))
		defer cancel()
		ctx = part
	}
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	if !t.o.secured() && !isLocal(conn.RemoteAddr()) {
		_ = conn.Close()
		return nil, fmt.Errorf("%s %w", address, errNeedsSecret)
	}
	return conn, nil
}
