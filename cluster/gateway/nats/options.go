package nats

import (
	"cmp"
	"log/slog"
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
	DefaultMemberBytes        = 256 << 20
	DefaultConnectTimeout     = 10 * time.Second
	DefaultPingInterval       = 2 * time.Minute  // its ping_interval
	DefaultWriteTimeout       = 10 * time.Second // its write_deadline
	DefaultMessageTimeout     = 30 * time.Second
	DefaultDrainTimeout       = 10 * time.Second
)

// Options says how a door behaves. The zero value is useful: every zero field means its default.
type Options struct {
	// Logger takes the door's log lines; nil drops them.
	Logger *slog.Logger
	// Name and Cluster are what clients are told of the member, and of the cluster that it is part of.
	Name, Cluster string
	// Advertised is the "host:port" at which clients of other members may find this door; empty keeps it from them.
	Advertised string
	// Security is what clients are asked; the zero value asks nothing.
	Security listener.Security
	// Rules decides who may publish and subscribe. A door with logins must have them, and no other asks them.
	Rules Rules
	// Router knows who listens, and stays the caller's to close; nil means one of the door's own.
	Router *router.Router
	// Service makes what sees all that clients publish; nil means plain subjects only.
	Service func(router.Sender) router.Service
	// APILevel is the level of the JetStream API that Service has, as clients are told.
	APILevel int
	// MaxConnections is the number of connections at one time; further ones are refused.
	MaxConnections int
	// PendingBytes is what may wait to be written to one connection, MemberPendingBytes to all of them.
	PendingBytes, MemberPendingBytes int64
	// MemberBytes bounds the buffers that connections read into, but for a small one each. The member's doors share it.
	MemberBytes *budget.Bytes
	// ConnectTimeout is how long a new connection may take to say CONNECT.
	ConnectTimeout time.Duration
	// PingInterval is the silence after which a client is asked whether it is there. It is ended if it ignores that twice.
	PingInterval time.Duration
	// WriteTimeout is how long a client may take nothing of what waits for it.
	WriteTimeout time.Duration
	// MessageTimeout is how long a message that has begun to arrive may hold a part of MemberBytes.
	MessageTimeout time.Duration
	// DrainTimeout is how long Serve lets clients take what waits for them once it has been told to end.
	DrainTimeout time.Duration
	// Observer is told what happens; nil means nobody.
	Observer Observer
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.MemberBytes == nil {
		o.MemberBytes = budget.New(DefaultMemberBytes)
	}
	if o.Observer == nil {
		o.Observer = nobody{}
	}
	o.Name = cmp.Or(o.Name, "millstream")
	o.MaxConnections = cmp.Or(o.MaxConnections, DefaultMaxConnections)
	o.PendingBytes = cmp.Or(o.PendingBytes, DefaultPendingBytes)
	o.MemberPendingBytes = cmp.Or(o.MemberPendingBytes, DefaultMemberPendingBytes)
	o.ConnectTimeout = cmp.Or(o.ConnectTimeout, DefaultConnectTimeout)
	o.PingInterval = cmp.Or(o.PingInterval, DefaultPingInterval)
	o.WriteTimeout = cmp.Or(o.WriteTimeout, DefaultWriteTimeout)
	o.MessageTimeout = cmp.Or(o.MessageTimeout, DefaultMessageTimeout)
	o.DrainTimeout = cmp.Or(o.DrainTimeout, DefaultDrainTimeout)
	return o
}
