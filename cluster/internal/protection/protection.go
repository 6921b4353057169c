package protection

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/cluster/observe/logbuffer"
	"github.com/millstream-io/millstream/cluster/security"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/cluster/security/login"
	"github.com/millstream-io/millstream/cluster/security/quota"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/partition/placement"
)

// Listener is the configuration of one client listener.
type Listener struct {
	Name  string        // in settings, metrics and the audit log
	Door  listener.Door // its address; Door.Name is its title in messages
	Files certs.Files   // zero: no TLS
	Lacks string        // what it needs to be safe beyond loopback; empty if nothing
}

// Opens reports whether the listener is configured.
func (l Listener) Opens() bool { return l.Door.Address != "" || l.Door.Given != nil }

// Config is what a Protection works with. All fields are required.
type Config struct {
	Listeners     []Listener // all of them, also those that stay closed
	Authenticates bool
	Login         login.Options // its credentials and rules; Open fills in the rest
	OpenLink      bool          // other nodes can connect, and need no secret

	RequestBytes int64 // that clients of all listeners may hold before they have authenticated
	Room         *listener.Room
	Meter        *observe.Security
	Table        func() *placement.Table // nil at first, then empty until the metadata is read

	Logger *slog.Logger
	Now    func() time.Time
}

// Protection is a node's TLS, authentication, authorization, quotas and audit log. It is opened before the first listener.
type Protection struct {
	config   Config
	caughtUp atomic.Bool // the table is current, not an old one from the disk

	certificates  map[certs.Files]*certs.Source
	authenticator *login.Service // nil without authentication
	audit         *audit.Log     // likewise
	quotas        *quota.Meter

	ctx    context.Context // of the background goroutines
	cancel context.CancelFunc
	runs   sync.WaitGroup
}

// New returns a Protection that is not open yet.
func New(c Config) *Protection { return &Protection{config: c} }

// Open reads the certificates, and creates the authenticator and the quota meter.
func (p *Protection) Open() (err error) {
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.quotas = quota.New(quota.Options{Table: p.AccessTable, Now: p.config.Now, Throttled: p.config.Meter.Throttled})
	if err := p.openCertificates(); err != nil {
		return err
	}
	if !p.config.Authenticates {
		return nil
	}
	p.audit = audit.New(audit.Options{Now: p.config.Now, Dropped: p.config.Meter.Unaudited})
	o := p.config.Login
	o.Note, o.Logger, o.Now = p.Note, p.config.Logger, p.config.Now
	o.Table = func() *placement.Table {
		if !p.caughtUp.Load() { // an old table may have a deleted user
			return nil
		}
		return p.config.Table()
	}
	p.authenticator, err = login.New(o)
	if err != nil {
		return fmt.Errorf("prepare authentication: %w", err)
	}
	return nil
}

// CaughtUp notes that the table is current. Until then stored users cannot authenticate.
func (p *Protection) CaughtUp() { p.caughtUp.Store(true) }

// Quotas is the meter of all listeners.
func (p *Protection) Quotas() *quota.Meter { return p.quotas }

// Listener returns the listener with a name: "kafka", "grpc", "nats", "websocket", "http" or "postgres".
func (p *Protection) Listener(name string) Listener {
	all := p.config.Listeners
	return all[slices.IndexFunc(all, func(l Listener) bool { return l.Name == name })]
}

// Close flushes the audit log. The client listeners are closed by then.
func (p *Protection) Close() {
	if p.cancel != nil {
		p.cancel()
		p.runs.Wait()
		if p.authenticator != nil {
			p.authenticator.Close()
		}
	}
}

// AccessTable is the current users, ACLs and quotas.
func (p *Protection) AccessTable() *permit.Table {
	if t := p.config.Table(); t != nil {
		return t.Access
	}
	return nil
}

// ForListener is what a listener requires of its clients.
func (p *Protection) ForListener(name string) listener.Security {
	tell := listener.Report(logbuffer.Audited(p.config.Logger).With("door", name), p.config.Now)
	e := listener.Security{Quotas: p.quotas, Rejected: func(remote string, why listener.Reason, err error) {
		p.config.Meter.Rejected(name, string(why))
		tell(remote, why, err)
	}}
	e.Room, e.ConnBytes = p.config.Room, memory.ConnectionBytes(name)
	shares := len(p.config.Listeners) - 1 // the WebSocket listener uses that of NATS
	if !p.Listener("postgres").Opens() {  // it is closed by default, and must not cost the others their share
		shares--
	}
	e.PendingBytes = p.config.RequestBytes / int64(shares)
	if source := p.certificates[p.Listener(name).Files]; source != nil {
		e.TLS = source.Config()
	}
	if p.authenticator != nil {
		e.Authenticator = p.authenticator
	}
	return e
}

// Guard wraps a port in the authorizer. Only JetStream also gets the port itself, for its own bookkeeping.
func (p *Protection) Guard(port broker.Port) broker.Port {
	authenticator := p.authenticator
	if authenticator == nil {
		return port
	}
	return security.NewGuard(port, security.Options{
		Table: p.config.Table, Check: authenticator.Check, Super: authenticator.Super, Note: p.Note, Now: p.config.Now,
		Logger: logbuffer.Audited(p.config.Logger),
	})
}

// Note counts an event and passes it to the audit log.
func (p *Protection) Note(e audit.Event) {
	switch e.Kind {
	case audit.Login, audit.LoginFailed:
		p.config.Meter.Login(e.Door, e.Kind == audit.Login)
	case audit.Denied:
		p.config.Meter.Denied(e.Door)
	}
	p.audit.Note(e)
}
