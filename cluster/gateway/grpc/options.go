package grpc

import (
	"context"
	"log/slog"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	verdict "github.com/millstream-io/millstream/cluster/health"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/cluster/internal/subscription"
	"github.com/millstream-io/millstream/partition/config"
)

// The defaults of Options.
const (
	DefaultMaxConnections   = 2000
	DefaultMaxStreams       = 4096
	DefaultConnStreams      = 256
	DefaultStreamBytes      = 16 << 20
	DefaultStreamRequests   = 1024
	DefaultMaxPartitions    = 10_000
	DefaultIdleTimeout      = 10 * time.Minute
	DefaultKeepaliveTime    = time.Minute
	DefaultKeepaliveTimeout = 20 * time.Second
	DefaultMinPing          = 10 * time.Second
	DefaultDrainTimeout     = 10 * time.Second
)

// MaxMessageBytes is the largest message that a door takes: the largest batches that the broker takes for one
// partition, and a request around them.
const MaxMessageBytes = config.MaxMaxMessageBytes + 1<<20

// Options says how a door behaves. The zero value is useful: every zero field means its default.
type Options struct {
	// Logger takes the door's log lines; nil drops them.
	Logger *slog.Logger
	// Security is what is asked of clients: TLS, a login, and to keep to their quotas. The zero value asks nothing.
	Security listener.Security
	// Memberships are where clients of Consume are members of their groups; nil: the service is not offered.
	Memberships *subscription.Host
	// Actors calls virtual actors; nil: the service is not offered.
	Actors *calls.Service
	// Workers serves the streams of workers; nil: the service is not offered.
	Workers Workers
	// Ready says why the member should get no traffic now; none means that it should, and nil that it always should. It may
	// block until ctx ends. The health service answers with it.
	Ready func(ctx context.Context) []string
	// Degraded lists the applications and connectors that have lately dropped records; nil means none. It may block until ctx ends.
	Degraded func(ctx context.Context) []app.DegradedEntry
	// Advisories adds health checks of connectors, queries and the readers of losses; nil means none. It may block until ctx ends.
	Advisories func(ctx context.Context, losses []broker.Loss, visible func() []broker.Topic) []verdict.Check
	// Requests and Responses are the node's memory for requests in progress and for unsent responses; nil means no limit but the
	// streams' own.
	Requests, Responses *budget.Pool
	// StallTimeout is how long a client may send nothing of a request that it has begun, or read nothing of a response. Then its call
	// is ended, and what it held is free.
	StallTimeout time.Duration
	// MaxConnections is the number of connections at one time; further ones are closed at once.
	MaxConnections int
	// MaxStreams is the number of calls and streams at one time over all connections, ConnStreams of one connection.
	// Beyond the first a call is refused, beyond the second it waits in its client.
	MaxStreams  int
	ConnStreams int
	// StreamBytes and StreamRequests are what one Produce stream may have in flight.
	StreamBytes    int64
	StreamRequests int
	// MaxPartitions is how many partitions one Fetch stream, Read or offset query may name.
	MaxPartitions int
	// IdleTimeout closes a connection without calls.
	IdleTimeout time.Duration
	// KeepaliveTime is the silence after which a connection is asked whether it is there, KeepaliveTimeout how long it
	// may take to say so. A client that asks more often than every MinPing is cut off.
	KeepaliveTime    time.Duration
	KeepaliveTimeout time.Duration
	MinPing          time.Duration
	// DrainTimeout is how long Serve waits for calls in flight once it has been told to end.
	DrainTimeout time.Duration
	// Now is the clock of deadlines that go to the port; nil means time.Now.
	Now func() time.Time
	// Observer is told what happens; nil means nobody.
	Observer Observer
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Ready == nil {
		o.Ready = func(context.Context) []string { return nil }
	}
	o.MaxConnections = orDefault(o.MaxConnections, DefaultMaxConnections)
	o.MaxStreams = orDefault(o.MaxStreams, DefaultMaxStreams)
	o.ConnStreams = orDefault(o.ConnStreams, DefaultConnStreams)
	o.StreamBytes = orDefault(o.StreamBytes, int64(DefaultStreamBytes))
	o.StreamRequests = orDefault(o.StreamRequests, DefaultStreamRequests)
	o.StallTimeout = orDefault(o.StallTimeout, budget.StallTimeout)
	o.MaxPartitions = orDefault(o.MaxPartitions, DefaultMaxPartitions)
	o.IdleTimeout = orDefault(o.IdleTimeout, DefaultIdleTimeout)
	o.KeepaliveTime = orDefault(o.KeepaliveTime, DefaultKeepaliveTime)
	o.KeepaliveTimeout = orDefault(o.KeepaliveTimeout, DefaultKeepaliveTimeout)
	o.MinPing = orDefault(o.MinPing, DefaultMinPing)
	o.DrainTimeout = orDefault(o.DrainTimeout, DefaultDrainTimeout)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Observer == nil {
		o.Observer = nobody{}
	}
	return o
}

func orDefault[T int | int64 | time.Duration](v, def T) T {
	if v <= 0 {
		return def
	}
	return v
}
