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

// MinSecretBytes is the least length of a cluster secret. Whoever reaches a member's port can try to guess the secret at
// home, so it should be made by a machine: 32 random hexadecimal digits, for example.
const MinSecretBytes = 16

// Versions says what a build can work with: both sides of a link need one version in common.
type Versions struct {
	Build          string // for people
	Oldest, Newest uint32 // of what members store and send
}

// Options configure a link. Cluster, Member, Listener, Addresses and Receive have to be set.
type Options struct {
	// Cluster and Member say who this is; Start is how often the member has been started, and Life which life of its
	// data this is.
	Cluster  string
	Member   record.MemberID
	Start    uint64
	Life     uint64
	Versions Versions
	// Secret is what all members of the cluster know. With one, links speak TLS 1.3; without, they stay on the loopback
	// interface. Every member has it, or none.
	Secret []byte
	// Secrets stand in the place of Secret where it may change. Only Open looks at them.
	Secrets *Secrets
	// Listener takes the connections of other members. The link closes it.
	Listener net.Listener
	// Addresses finds where a member listens: "host:port", the best first. It is asked before each dial, and names are
	// looked up each time. It may block until ctx ends.
	Addresses func(ctx context.Context, id record.MemberID) ([]string, error)

	// Urgent is a replica whose messages all take the control lane, so that they never wait behind the appends of others. May be 0.
	Urgent record.ReplicaID

	// Receive takes the messages of raft, on one goroutine for each peer and lane. It must not block. See Arrival.Done.
	Receive func(Arrival)
	// Letter takes what others Post, in the order in which it was sent. The bytes are its own. It must not block. An
	// error says that the letter cannot be read, and costs the connection. Nil: letters are thrown away.
	Letter func(from record.MemberID, letter []byte) error
	// Lost hears of messages of raft that were dropped, on any goroutine. It must not block nor call the link. May be
	// nil.
	Lost func(Lost)
	// Admit says why a member that greets must not be heard; nil when it may be. Both sides ask theirs, each time before a
	// connection counts, and maybe for each of its lanes. It must not block. Nil admits all.
	Admit func(Peer) error
	// Refused hears that another member does not admit this one, and why, after each try. It must not block. May be nil.
	Refused func(by record.MemberID, why error)
	// Down hears that nothing listens where a member did, after each try: its process is gone. It must not block. May be nil.
	Down func(id record.MemberID)
	// Contact answers those who belong to no cluster yet, on the same port and with the same secret. Only Open serves it.
	// May be nil.
	Contact peerv1.ContactServer
	// Came hears that a member is connected both ways, Gone that it is no more, and why; by turns for each member. They
	// must not block. Either may be nil.
	Came func(Peer)
	Gone func(id record.MemberID, why error)

	// ControlBytes, LogBytes and BulkBytes bound what waits for one member on a lane. A message that is larger than that
	// is taken when nothing else waits.
	ControlBytes int
	LogBytes     int
	BulkBytes    int
	// WindowBytes bounds what of one member's log and bulk lane has been received and is not Done, for each of the two.
	// 0 means LogBytes.
	WindowBytes int
	// BatchBytes is what is sent at a time, or one message where that is larger.
	BatchBytes int
	// MaxMessageBytes is the largest message that is sent or taken.
	MaxMessageBytes int
	// DialTimeout is how long a connection may take to be made. The pause before the next try grows from MinPause to
	// MaxPause, and varies by half.
	DialTimeout time.Duration
	MinPause    time.Duration
	MaxPause    time.Duration

	// Logger takes changes of peers and refusals; nil drops them.
	Logger *slog.Logger
	// Now is the wall clock that greetings tell; nil means time.Now.
	Now func() time.Time
	// Observer counts.
	Observer Observer
}

// Validate names everything that is wrong.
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

// secured reports whether links speak TLS.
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

// limit is what may wait for one member on a lane.
func (o *Options) limit(l Lane) int {
	return [Lanes]int{o.ControlBytes, o.LogBytes, o.BulkBytes}[l]
}
