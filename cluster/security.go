package cluster

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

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

// protection is a node's TLS, authentication, authorization, quotas and audit log. It is opened before the first listener.
type protection struct {
	config   *Config
	meter    *observe.Security
	table    func() *placement.Table
	caughtUp *atomic.Bool // table is current, not an old one from the disk
	room     *listener.Room

	certificates  map[certs.Files]*certs.Source
	authenticator *login.Service // nil without authentication
	audit         *audit.Log     // likewise
	quotas        *quota.Meter

	life context.Context // of the background goroutines
	end  context.CancelFunc
	runs sync.WaitGroup
}

// open reads the certificates, and creates the authenticator and the quota meter.
func (p *protection) open() (err error) {
	s := p.config.Security
	p.life, p.end = context.WithCancel(context.Background())
	p.quotas = quota.New(quota.Options{Table: p.accessTable, Now: p.config.Now, Throttled: p.meter.Throttled})
	if err := p.openCertificates(); err != nil {
		return err
	}
	if !p.config.requiresAuthentication() {
		return nil
	}
	p.audit = audit.New(audit.Options{Now: p.config.Now, Dropped: p.meter.Unaudited})
	p.authenticator, err = login.New(login.Options{
		AdminPassword: s.AdminPassword, SuperUsers: s.SuperUsers, CertificateNames: s.CertificateNames, OAuth: login.OAuth(s.OAuth),
		Note: p.note, Logger: p.config.Logger, Now: p.config.Now,
		Table: func() *placement.Table {
			if !p.caughtUp.Load() { // an old table may have a deleted user
				return nil
			}
			return p.table()
		},
	})
	if err != nil {
		return fmt.Errorf("prepare authentication: %w", err)
	}
	return nil
}

// close flushes the audit log. The client listeners are closed by then.
func (p *protection) close() {
	if p.end != nil {
		p.end()
		p.runs.Wait()
		if p.authenticator != nil {
			p.authenticator.Close()
		}
	}
}

// accessTable is the current users, ACLs and quotas.
func (p *protection) accessTable() *permit.Table {
	if t := p.table(); t != nil {
		return t.Access
	}
	return nil
}

// forListener is what a listener requires of its clients: "kafka", "grpc", "nats", "http" or "postgres".
func (p *protection) forListener(door string) listener.Security {
	tell := listener.Report(logbuffer.Audited(p.config.Logger).With("door", door), p.config.Now)
	e := listener.Security{Quotas: p.quotas, Rejected: func(remote string, why listener.Reason, err error) {
		p.meter.Rejected(door, string(why))
		tell(remote, why, err)
	}}
	e.Room, e.ConnBytes = p.room, memory.ConnectionBytes(door)
	shares := len(p.config.listeners())
	if !p.config.listenerNamed("postgres").opens() { // it is closed by default, and must not cost the others their share
		shares--
	}
	e.PendingBytes = p.config.RequestBytes / int64(shares)
	if source := p.certificates[p.config.listenerNamed(door).files]; source != nil {
		e.TLS = source.Config()
	}
	if p.authenticator != nil {
		e.Authenticator = p.authenticator
	}
	return e
}

// guard wraps a port in the authorizer. Gateways get no other port.
func (p *protection) guard(port broker.Port) broker.Port {
	authenticator := p.authenticator
	if authenticator == nil {
		return port
	}
	return security.NewGuard(port, security.Options{
		Table: p.table, Check: authenticator.Check, Super: authenticator.Super, Note: p.note, Now: p.config.Now,
		Logger: logbuffer.Audited(p.config.Logger),
	})
}

// note counts an event and passes it to the audit log.
func (p *protection) note(e audit.Event) {
	switch e.Kind {
	case audit.Login, audit.LoginFailed:
		p.meter.Login(e.Door, e.Kind == audit.Login)
	case audit.Denied:
		p.meter.Denied(e.Door)
	}
	p.audit.Note(e)
}
