package kafka

import (
	"fmt"
	"log/slog"
	"net"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
)

// The defaults of Options.
const (
	DefaultMaxFrameBytes   = 100 << 20 // Kafka's socket.request.max.bytes
	DefaultConnectionBytes = 64 << 20
	DefaultSessionBytes    = 128 << 20
	DefaultMaxConnections  = 10_000
	DefaultIdleTimeout     = 10 * time.Minute // Kafka's connections.max.idle.ms
	DefaultFrameTimeout    = budget.StallTimeout
	DefaultDrainTimeout    = 10 * time.Second
)

// MemoryPerConnection is how much of a node's memory limit allows one connection, in bytes: about four times what an idle one takes.
const MemoryPerConnection = 128 << 10

// Options says how a door behaves. The zero value is useful: every zero field means its default.
type Options struct {
	// Logger takes the door's log lines; nil drops them.
	Logger *slog.Logger
	// Advertised is the "host:port" that clients are told to dial. Empty means the listener's own
	// address, which must then be one that can be dialled.
	Advertised string
	// Listener is the name of this listener, empty for the default one. Clients are told the listeners of that name of other members.
	Listener string
	// CommitByTopicID announces OffsetCommit version 10.
	CommitByTopicID bool
	// Security is what the door asks of its clients: TLS, a login, and to keep to their quotas.
	Security listener.Security
	// MaxFrameBytes is the largest request; a larger one costs its connection.
	MaxFrameBytes int
	// ConnectionBytes is what one connection may hold in flight, requests and answers together.
	ConnectionBytes int64
	// Requests and Responses are the node's memory for each, shared by its listeners; nil means no limit but the connections' own.
	Requests, Responses *budget.Pool
	// SessionBytes is what the fetch sessions of all connections may take, at about 512 bytes a partition; one may have a quarter.
	// Beyond that readers go without. They count in Responses, of which the sessions of all listeners get a quarter at most.
	SessionBytes int64
	// MaxConnections is the number of connections at one time; further ones are closed at once, or after their login.
	MaxConnections int
	// IdleTimeout closes a connection that asks for nothing and waits for nothing.
	IdleTimeout time.Duration
	// FrameTimeout is how long a request that has begun to arrive, or a response that is being written, may move nothing. While others
	// need its memory it has less: see budget.Watch.
	FrameTimeout time.Duration
	// DrainTimeout is how long Serve waits for requests in flight once it has been told to end.
	DrainTimeout time.Duration
	// Now is the clock of deadlines that go to the port; nil means time.Now.
	Now func() time.Time
	// Bulletins takes what jobs add to their heartbeats; nil passes over that.
	Bulletins *jobreport.Store
	// Jobs serves the control connections of jobs; nil treats their requests as heartbeats.
	Jobs jobreport.Coordinator
	// Observer is told what happens; nil means nobody.
	Observer Observer
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	o.MaxFrameBytes = orDefault(o.MaxFrameBytes, DefaultMaxFrameBytes)
	o.ConnectionBytes = orDefault(o.ConnectionBytes, int64(DefaultConnectionBytes))
	o.SessionBytes = orDefault(o.SessionBytes, min(DefaultSessionBytes, orDefault(o.Responses.Limit()/4, DefaultSessionBytes)))
	o.MaxConnections = orDefault(o.MaxConnections, DefaultMaxConnections)
	o.IdleTimeout = orDefault(o.IdleTimeout, DefaultIdleTimeout)
	o.FrameTimeout = orDefault(o.FrameTimeout, DefaultFrameTimeout)
	o.DrainTimeout = orDefault(o.DrainTimeout, DefaultDrainTimeout)
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Security.Rejected == nil {
		o.Security.Rejected = func(remote string, why listener.Reason, err error) {
			o.Logger.Info("kafka connection turned away", "remote", remote, "reason", string(why), "err", err)
		}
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

// endpoint is an address as Metadata tells it.
type endpoint struct {
	host string
	port int32
}

// parseEndpoint reads "host:port".
func parseEndpoint(addr string) (endpoint, error) {
	host, p, err := net.SplitHostPort(addr)
	if err != nil {
		return endpoint{}, fmt.Errorf("parse address %q: %w", addr, err)
	}
	port, err := strconv.ParseUint(p, 10, 16)
	if err != nil {
		return endpoint{}, fmt.Errorf("parse port of address %q: %w", addr, err)
	}
	return endpoint{host: host, port: int32(port)}, nil
}

// advertised is the endpoint that clients are told: the option's, or the listener's where that can be
// dialled.
func (o Options) advertised(l net.Listener) (endpoint, error) {
	if o.Advertised != "" {
		return parseEndpoint(o.Advertised)
	}
	e, err := parseEndpoint(l.Addr().String())
	if err != nil {
		return endpoint{}, fmt.Errorf("advertise listener: %w", err)
	}
	if ip := net.ParseIP(e.host); e.host == "" || (ip != nil && ip.IsUnspecified()) {
		return endpoint{}, fmt.Errorf("advertise %s: no client can dial that; set Options.Advertised", l.Addr())
	}
	return e, nil
}
