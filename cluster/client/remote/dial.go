package remote

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/experimental"
	"google.golang.org/grpc/keepalive"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"

	"github.com/millstream-io/millstream/cluster/client"
)

// Limits and times of a connection.
const (
	dialTimeout       = 10 * time.Second // of Dial, where its ctx has no deadline
	connectTimeout    = 3 * time.Second
	leastReconnect    = 50 * time.Millisecond
	mostReconnect     = time.Second
	pingAfter         = 30 * time.Second // of silence while something is under way
	pingTimeout       = 10 * time.Second
	maxMessageBytes   = 64 << 20 // above what a member sends: 32 MiB and a batch
	streamWindow      = 4 << 20
	connectionWindow  = 16 << 20
	socketBufferBytes = 256 << 10
)

type options struct {
	clientID string
	logger   *slog.Logger
	dial     func(ctx context.Context, addr string) (net.Conn, error)
	client   []client.Option
	tls      *tls.Config                               // nil: plain text
	login    func(ctx context.Context) (string, error) // gives the authorization of a call; nil: there is none
}

// Option changes how Dial connects, and the client that it makes.
type Option interface{ apply(*options) }

type optionFunc func(*options)

func (f optionFunc) apply(o *options) { f(o) }

// With gives options to the client that Dial makes.
func With(opts ...client.Option) Option {
	return optionFunc(func(o *options) { o.client = append(o.client, opts...) })
}

// WithClientID names the client in the member's logs and where groups describe their members.
func WithClientID(id string) Option {
	return optionFunc(func(o *options) { o.clientID = id })
}

// WithLogger has the client tell of connections that break, and what client.WithLogger says.
func WithLogger(l *slog.Logger) Option {
	return optionFunc(func(o *options) { o.logger = l })
}

// WithDialer makes connections in another way than over TCP.
func WithDialer(dial func(ctx context.Context, addr string) (net.Conn, error)) Option {
	return optionFunc(func(o *options) { o.dial = dial })
}

// Dial connects to the gRPC door of a member at addr, "host:port", and returns a client of it; its Close ends the
// connection. Of several addresses with commas, which are members of one cluster, the first that answers is taken, and the
// next one when that goes or answers nothing any more. It blocks until the member has answered, at most 10 s where ctx has no
// deadline, so that a wrong address is told at once; ctx does not matter afterwards. A connection that breaks later is made
// again. Errors: fault.Unreachable, also for what goes wrong with TLS, whose error it wraps; fault.AuthenticationFailed. A user
// needs no rule to connect.
func Dial(ctx context.Context, addr string, opts ...Option) (*client.Client, error) {
	o := options{clientID: "millstream-go", logger: slog.New(slog.DiscardHandler)}
	for _, opt := range opts {
		opt.apply(&o)
	}
	t, err := open(addr, o)
	if err != nil {
		return nil, err
	}
	if err := t.greet(ctx); err != nil {
		_ = t.Close() // nothing was sent
		return nil, err
	}
	base := []client.Option{client.WithClientID(o.clientID), client.WithLogger(o.logger)}
	return client.New(t, append(base, o.client...)...), nil
}

// open makes a transport without connecting.
func open(addr string, o options) (*transport, error) {
	params := backoff.Config{BaseDelay: leastReconnect, Multiplier: 2, Jitter: 0.2, MaxDelay: mostReconnect}
	t := &transport{addr: addr, o: o}
	opts := []grpc.DialOption{
		grpc.WithTransportCredentials(newHandshake(t)),
		grpc.WithDefaultCallOptions(grpc.ForceCodecV2(wire.Codec()), grpc.MaxCallRecvMsgSize(maxMessageBytes),
			grpc.MaxCallSendMsgSize(maxMessageBytes)),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: params, MinConnectTimeout: connectTimeout}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingAfter, Timeout: pingTimeout}),
		grpc.WithInitialWindowSize(streamWindow), grpc.WithInitialConnWindowSize(connectionWindow),
		grpc.WithReadBufferSize(socketBufferBytes), grpc.WithWriteBufferSize(socketBufferBytes),
		experimental.WithBufferPool(wire.Buffers()),
		grpc.WithDisableServiceConfig(), grpc.WithUserAgent("millstream-go"), grpc.WithNoProxy(),
		grpc.WithChainStreamInterceptor(beginOnce),
	}
	if o.login != nil {
		opts = append(opts, grpc.WithUnaryInterceptor(t.call), grpc.WithStreamInterceptor(t.stream))
	}
	if several := strings.Split(addr, ","); len(several) > 1 {
		opts = append(opts, grpc.WithContextDialer(t.nextOf(several)))
	} else if o.dial != nil {
		opts = append(opts, grpc.WithContextDialer(o.dial))
	}
	conn, err := grpc.NewClient("passthrough:///"+addr, opts...)
	if err != nil {
		return nil, unreachable(addr, err)
	}
	t.conn, t.records, t.topics = conn, apiv1.NewRecordsClient(conn), apiv1.NewTopicsClient(conn)
	t.groups, t.consumer = apiv1.NewGroupsClient(conn), apiv1.NewConsumerClient(conn)
	t.settings, t.shares = apiv1.NewSettingsClient(conn), apiv1.NewShareGroupsClient(conn)
	t.workers = apiv1.NewWorkersClient(conn)
	t.apps, t.members, t.operations = apiv1.NewAppsClient(conn), apiv1.NewMembersClient(conn), apiv1.NewOperationsClient(conn)
	t.upgrades, t.losses = apiv1.NewUpgradesClient(conn), apiv1.NewLossesClient(conn)
	t.txns, t.queues = apiv1.NewTransactionsClient(conn), apiv1.NewQueueClient(conn)
	t.access, t.actors, t.repairs = apiv1.NewAccessClient(conn), apiv1.NewActorsClient(conn), apiv1.NewActorOperationsClient(conn)
	t.life, t.end = context.WithCancel(context.Background())
	t.out, t.rows = newProducing(t), newRowCalls(t)
	return t, nil
}

// beginOnce keeps gRPC from beginning a stream anew on another connection, where the client sends on it. A Send may else say
// that the stream has ended while it lives on, and who waits to hear why would wait for ever.
func beginOnce(ctx context.Context, d *grpc.StreamDesc, c *grpc.ClientConn, method string, next grpc.Streamer,
	opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := next(ctx, d, c, method, opts...)
	if err == nil && d.ClientStreams {
		s.Context() // is documented to end gRPC's own retries
	}
	return s, err
}

// greet asks the member who it is.
func (t *transport) greet(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	_, err := t.topics.DescribeCluster(t.with(ctx), &apiv1.DescribeClusterRequest{})
	return t.refusal(ctx, err)
}

// nextOf connects to the first of several addresses that takes it, and begins behind the one that was taken last.
func (t *transport) nextOf(several []string) func(context.Context, string) (net.Conn, error) {
	dial := t.o.dial
	if dial == nil {
		each := net.Dialer{Timeout: connectTimeout / time.Duration(len(several))}
		dial = func(ctx context.Context, addr string) (net.Conn, error) { return each.DialContext(ctx, "tcp", addr) }
	}
	var next atomic.Int64
	return func(ctx context.Context, _ string) (conn net.Conn, err error) {
		for range several {
			addr := strings.TrimSpace(several[int(next.Add(1)-1)%len(several)])
			if conn, err = dial(ctx, addr); err == nil {
				return newPulse(t, conn, addr), nil
			}
		}
		return nil, err
	}
}
