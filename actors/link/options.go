package link

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// The defaults of Options.
const (
	DefaultControlBytes    = 16 << 20
	DefaultLogBytes        = 32 << 20
	DefaultBulkBytes       = 32 << 20
	DefaultBatchBytes      = 1 << 20
	DefaultMaxMessageBytes = 64 << 20
	DefaultDialTimeout     = 5 * time.Second
	DefaultMinPause        = 50 * time.Millisecond
	DefaultMaxPause        = 5 * time.Second
)

// MinSecretBytes is the minimum length of a cluster secret. Anyone who can reach a node's port can attack the secret offline, so
// it should be random: 32 hexadecimal digits, for example.
const MinSecretBytes = 16

// Versions is the range that a build supports. Both sides of a link need one version in common.
type Versions struct {
	Build          string // for messages to operators
	Oldest, Newest uint32 // of the formats that nodes store and send
}

// Options configure a link. Cluster, Member, Listener, Addresses and Receive have to be set.
type Options struct {
	// Cluster and Member identify this node. Start counts its starts, and Life is the incarnation of its data directory.
	Cluster  string
	Member   record.MemberID
	Start    uint64
	Life     uint64
	Versions Versions
	// Secret is shared by all nodes of the cluster. With a secret, links use TLS 1.3; without one, they are limited to the
	// loopback interface. Either all nodes have it, or none.
	Secret []byte
	// Secrets replaces Secret where the secret can be rotated. Only Open uses it.
	Secrets *Secrets
	// Listener accepts the connections of other nodes. The link closes it.
	Listener net.Listener
	// Addresses returns a node's "host:port" addresses, the preferred one first. It is called before each dial, and names are
	// resolved each time. It may block until ctx ends.
	Addresses func(ctx context.Context, id record.MemberID) ([]string, error)

	// Urgent is a replica whose messages all use the control lane, so that they never queue behind other replicas' appends. May
	// be 0.
	Urgent record.ReplicaID

	// Receive handles raft messages, on one goroutine per peer and lane. It must not block. See Arrival.Done.
	Receive func(Arrival)
	// Letter handles remote messages in the order of their Post, and owns the bytes. It must not block. An error means that the
	// message is malformed, and closes the connection. Nil discards the messages.
	Letter func(from record.MemberID, letter []byte) error
	// Lost is called for each dropped raft message, on any goroutine. It must not block or call the link. May be nil.
	Lost func(Lost)
	// Admit returns why a node must be rejected, or nil. Both sides call their own Admit before each connection is used, possibly
	// once per lane. It must not block. Nil admits all nodes.
	Admit func(Peer) error
	// Refused is called after each dial that another node did not admit, with the reason. It must not block. May be nil.
	Refused func(by record.MemberID, why error)
	// Down is called after each dial that found no listener, which means that the node's process is gone. It must not block. May
	// be nil.
	Down func(id record.MemberID)
	// Contact serves nodes that have not joined a cluster yet, on the same port and with the same secret. Only Open serves it.
	// May be nil.
	Contact peerv1.ContactServer
	// Came is called when a node is connected in both directions, and Gone, with the reason, when it no longer is. They alternate
	// for each node, and must not block. Either may be nil.
	Came func(Peer)
	Gone func(id record.MemberID, why error)

	// ControlBytes, LogBytes and BulkBytes limit the send queue of a lane to one node. A larger message is accepted when the
	// queue is empty.
	ControlBytes int
	LogBytes     int
	BulkBytes    int
	// WindowBytes is the receive window of a node's log lane, and of its bulk lane: the bytes received and not yet Done. 0 means
	// LogBytes.
	WindowBytes int
	// BatchBytes limits the size of a batch. A larger message is sent alone.
	BatchBytes int
	// MaxMessageBytes is the largest message that is sent or accepted.
	MaxMessageBytes int
	// DialTimeout limits one connection attempt. The backoff before the next grows from MinPause to MaxPause, with a jitter of
	// plus or minus a half.
	DialTimeout time.Duration
	MinPause    time.Duration
	MaxPause    time.Duration

	// Logger receives peer changes and rejections; nil discards them.
	Logger *slog.Logger
	// Now is the wall clock sent in greetings; nil means time.Now.
	Now func() time.Time
	// Observer receives metrics.
	Observer Observer
}

// Validate reports all invalid options.
func (o Options) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if o.Cluster == "" {
		bad("Cluster is empty")
	}
	if o.Member == 0 {
		bad("Member is 0")
	}
	if o.Versions.Oldest > o.Versions.Newest {
		bad("Versions: the oldest, %d, is above the newest, %d", o.Versions.Oldest, o.Versions.Newest)
	}
	if len(o.Secret) > 0 && len(o.Secret) < MinSecretBytes {
		bad("Secret has %d bytes, at least %d are needed; take random ones", len(o.Secret), MinSecretBytes)
	}
	if len(o.Secret) > 0 && o.Secrets != nil {
		bad("Secret and Secrets are both set")
	}
	if o.Receive == nil {
		bad("Receive is nil")
	}
	return errors.Join(errs...)
}

// secured reports whether links use TLS.
func (o Options) secured() bool { return len(o.Secret) > 0 || o.Secrets != nil }

func (o Options) withDefaults() Options {
	o.ControlBytes = orDefault(o.ControlBytes, DefaultControlBytes)
	o.LogBytes = orDefault(o.LogBytes, DefaultLogBytes)
	o.BulkBytes = orDefault(o.BulkBytes, DefaultBulkBytes)
	o.WindowBytes = orDefault(o.WindowBytes, o.LogBytes)
	o.BatchBytes = orDefault(o.BatchBytes, DefaultBatchBytes)
	o.MaxMessageBytes = orDefault(o.MaxMessageBytes, DefaultMaxMessageBytes)
	o.DialTimeout = orDefault(o.DialTimeout, DefaultDialTimeout)
	o.MinPause = orDefault(o.MinPause, DefaultMinPause)
	o.MaxPause = max(orDefault(o.MaxPause, DefaultMaxPause), o.MinPause)
	if o.Letter == nil {
		o.Letter = func(record.MemberID, []byte) error { return nil }
	}
	if o.Lost == nil {
		o.Lost = func(Lost) {}
	}
	if o.Admit == nil {
		o.Admit = func(Peer) error { return nil }
	}
	if o.Down == nil {
		o.Down = func(record.MemberID) {}
	}
	if o.Refused == nil {
		o.Refused = func(record.MemberID, error) {}
	}
	if o.Came == nil {
		o.Came = func(Peer) {}
	}
	if o.Gone == nil {
		o.Gone = func(record.MemberID, error) {}
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return o
}

func orDefault[T int | time.Duration](v, def T) T {
	if v <= 0 {
		return def
	}
	return v
}

// limit is the size of a lane's send queue to one node.
func (o *Options) limit(l Lane) int {
	return [Lanes]int{o.ControlBytes, o.LogBytes, o.BulkBytes}[l]
}
