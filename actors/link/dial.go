package link

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/millstream-io/millstream/proto/api/wire"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// grpcConn is an outbound connection whose lanes are gRPC streams.
type grpcConn struct {
	client  *rpc.ClientConn
	cancel  context.CancelCauseFunc
	ctx     context.Context // of the lanes
	lanes   [Lanes]rpc.ClientStream
	readers sync.WaitGroup
}

// Dial implements Carrier. It starts with gRPC, which every build supports, and offers framing in the first greeting.
func (t *transport) Dial(ctx context.Context, to record.MemberID, mine *Greeting) (Conn, *Greeting, error) {
	addresses, err := t.o.Addresses(ctx, to)
	if err == nil && len(addresses) == 0 {
		err = errors.New("no address is known")
	}
	if err != nil {
		return nil, nil, fmt.Errorf("find node %d: %w", to, err)
	}
	var refused atomic.Bool  // gRPC passes on only the text of an error
	var reached atomic.Value // the address reached: a name may resolve to several
	client, err := t.client(addresses[0], func(ctx context.Context) (net.Conn, error) {
		conn, err := t.reach(ctx, addresses)
		refused.Store(errors.Is(err, syscall.ECONNREFUSED))
		if err == nil {
			reached.Store(conn.RemoteAddr().String())
		}
		return conn, err
	})
	if err != nil {
		return nil, nil, fmt.Errorf("dial node %d: %w", to, err)
	}
	c := &grpcConn{client: client}
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	late := context.AfterFunc(ctx, func() { c.cancel(ctx.Err()) })
	mine.Framing = t.framing
	theirs, err := c.greet(mine)
	if err == nil && !late() {
		err = ctx.Err()
	}
	if err == nil && theirs.Framing == 0 {
		return c, theirs, nil
	}
	late()
	c.Close()
	if err == nil && theirs.Framing > t.framing {
		err = fmt.Errorf("it responds with framing version %d, which was not offered", theirs.Framing)
	}
	if err == nil {
		var conn Conn
		clock := theirs.ClockUs // taken in the middle of the dial, as Peer.Skew assumes
		if conn, theirs, err = t.dialFramed(ctx, reached.Load().(string), addresses[0], mine); err == nil {
			theirs.ClockUs = clock
			return conn, theirs, nil
		}
	}
	if refused.Load() || errors.Is(err, syscall.ECONNREFUSED) {
		err = fmt.Errorf("%w: %w", ErrNobodyListens, err)
	}
	return nil, nil, fmt.Errorf("dial node %d at %v: %w", to, addresses, err)
}

// client prepares a connection, which is established with the first lane. gRPC never reconnects it: the link redials.
func (t *transport) client(name string, reach func(context.Context) (net.Conn, error)) (*rpc.ClientConn, error) {
	return rpc.NewClient("passthrough:///"+name,
		rpc.WithTransportCredentials(t.creds), rpc.WithNoProxy(), rpc.WithDisableServiceConfig(), rpc.WithDisableRetry(),
		rpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return reach(ctx) }),
		rpc.WithIdleTimeout(0),
		rpc.WithConnectParams(rpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: t.o.DialTimeout}),
		rpc.WithStaticStreamWindowSize(64<<10), rpc.WithStaticConnWindowSize(64<<10), // only greetings come back
		rpc.WithReadBufferSize(4<<10), rpc.WithWriteBufferSize(ioBuffer),
		experimental.WithBufferPool(wire.Buffers()),
		rpc.WithKeepaliveParams(keepalive.ClientParameters{Time: dialledPingAfter, Timeout: pingWait}),
		rpc.WithDefaultCallOptions(rpc.ForceCodecV2(t.codec), rpc.MaxCallRecvMsgSize(maxPlainBytes)),
	)
}

// greet opens the lanes in turn, and returns the node's greeting on the first. It stops there if the node accepts framing.
func (c *grpcConn) greet(mine *Greeting) (theirs *Greeting, err error) {
	for l := range Lanes {
		stream, err := peerv1.NewLinkClient(c.client).Carry(c.ctx)
		if err != nil {
			return nil, plain(err)
		}
		mine.Lane = uint32(l)
		// The receive that follows returns a better error.
		_ = stream.Send(&peerv1.Batch{Greeting: mine})
		answer, err := stream.Recv()
		if err != nil {
			return nil, plain(err)
		}
		if theirs == nil {
			theirs = answer
		}
		if theirs.Framing > 0 {
			return theirs, nil
		}
		c.lanes[l] = stream
	}
	for _, stream := range c.lanes {
		c.readers.Go(func() {
			// The node sends nothing more except the lane's final status.
			err := stream.RecvMsg(new(Greeting))
			if err == nil {
				err = errors.New("it greets twice")
			}
			c.cancel(plain(err))
		})
	}
	return theirs, nil
}

// plain strips gRPC's wrapping from an error.
func plain(err error) error {
	text := status.Convert(err).Message()
	if quoted, ok := strings.CutPrefix(text, "connection error: desc = "); ok {
		if inner, err := strconv.Unquote(quoted); err == nil {
			text = inner
		}
	}
	for _, wrap := range []string{
		"transport: ", "Error while dialing: ", "authentication handshake failed: ", "error reading server preface: ",
	} {
		text = strings.TrimPrefix(text, wrap)
	}
	if status.Code(err) == codes.PermissionDenied {
		return notAdmitted{errors.New(text)}
	}
	return errors.New(text)
}

// Send implements Conn.
func (c *grpcConn) Send(l Lane, batch mem.BufferSlice) error {
	if err := c.lanes[l].SendMsg(&rawBatch{batch}); err != nil {
		return plain(err)
	}
	return nil
}

// Done implements Conn.
func (c *grpcConn) Done() <-chan struct{} { return c.ctx.Done() }

// Err implements Conn.
func (c *grpcConn) Err() error { return context.Cause(c.ctx) }

// Close implements Conn.
func (c *grpcConn) Close() {
	c.cancel(errClosed)
	_ = c.client.Close()
	c.readers.Wait()
}
