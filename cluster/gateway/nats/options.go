package nats

import (
	"cmp"
	"log/slog"
	"net"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
)

// Version is the version of nats-server whose protocol and API are served. Clients choose their requests by it.
const Version = "2.12.0"

// The defaults of Options.
const (
	DefaultMaxConnections     = 65_536   // nats-server's max_connections
	DefaultPendingBytes       = 64 << 20 // its max_pending
	DefaultMemberPendingBytes = 512 << 20
	DefaultRequestBytes       = 256 << 20
	DefaultConnectTimeout     = 10 * time.Second
	DefaultPingInterval       = 2 * time.Minute // its ping_interval
	DefaultWriteTimeout       = budget.StallTimeout
	DefaultMessageTimeout     = budget.StallTimeout
	DefaultDrainTimeout       = 10 * time.Second
)

// MemoryPerConnection is how much of a node's memory limit allows one connection, in bytes: about four times what an idle one takes.
const MemoryPerConnection = 64 << 10

// Options configures the gateway. The zero value is useful: every zero field means its default.
type Options struct {
	// Logger receives the gateway's log lines; nil drops them.
	Logger *slog.Logger
	// Name and Cluster are the names of the node and of its cluster in INFO.
	Name, Cluster string
	// Advertised is the "host:port" of this listener that other nodes advertise to their clients; empty advertises none.
	Advertised string
	// WebSocket is a second listener, whose clients speak the protocol inside WebSockets; nil means none. Serve closes it.
	WebSocket net.Listener
	// Origins are those whose pages may connect to WebSocket. A client that sends no origin is no browser, and needs none.
	Origins Origins
	// Security is the TLS and authentication that clients need; the zero value requires neither.
	Security listener.Security
	// Rules is the authorizer for publishing and subscribing. It is required on a listener with authentication, and unused
	// otherwise.
	Rules Rules
	// Router holds the subscriptions. The caller closes it; nil means that the gateway creates its own.
	Router *router.Router
	// Service creates the service that sees everything that clients publish; nil means core NATS only.
	Service func(router.Sender) router.Service
	// APILevel is the JetStream API level of Service, as advertised to clients.
	APILevel int
	// MaxConnections is the number of connections at one time; further ones are rejected.
	MaxConnections int
	// PendingBytes limits the pending output of one connection, and MemberPendingBytes that of all connections. By default neither is
	// more than Responses has for it.
	PendingBytes, MemberPendingBytes int64
	// Requests is charged for the read buffers, beyond a small one for each connection, and Responses for pending output. The node's
	// gateways share both.
	Requests, Responses *budget.Pool
	// ConnectTimeout is how long a new connection may take to send CONNECT.
	ConnectTimeout time.Duration
	// PingInterval is the idle time after which a client is sent a PING. A client that ignores two is disconnected.
	PingInterval time.Duration
	// WriteTimeout is how long a client may read none of its pending output.
	WriteTimeout time.Duration
	// MessageTimeout is how long a message that has begun to arrive may move nothing while it holds a part of Requests.
	MessageTimeout time.Duration
	// DrainTimeout is how long Serve lets clients read their pending output during shutdown.
	DrainTimeout time.Duration
	// Observer receives events, and may be nil.
	Observer Observer
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Requests == nil {
		o.Requests = budget.NewPool(DefaultRequestBytes)
	}
	if o.Responses == nil {
		o.Responses = budget.NewPool(DefaultMemberPendingBytes)
	}
	if o.Observer == nil {
		o.Observer = noopObserver{}
	}
	o.Name = cmp.Or(o.Name, "millstream")
	o.MaxConnections = cmp.Or(o.MaxConnections, DefaultMaxConnections)
	o.PendingBytes = cmp.Or(o.PendingBytes, min(DefaultPendingBytes, o.Responses.ClientLimit()))
	o.MemberPendingBytes = cmp.Or(o.MemberPendingBytes, o.Responses.Limit())
	o.ConnectTimeout = cmp.Or(o.ConnectTimeout, DefaultConnectTimeout)
	o.PingInterval = cmp.Or(o.PingInterval, DefaultPingInterval)
	o.WriteTimeout = cmp.Or(o.WriteTimeout, DefaultWriteTimeout)
	o.MessageTimeout = cmp.Or(o.MessageTimeout, DefaultMessageTimeout)
	o.DrainTimeout = cmp.Or(o.DrainTimeout, DefaultDrainTimeout)
	return o
}
