package cluster

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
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

// protection is what stands between the doors and the port. The start fills it before the first door opens.
type protection struct {
	config   *Config
	meter    *observe.Security
	table    func() *placement.Table
	caughtUp *atomic.Bool // table is current, not an old one from the disk

	certificates map[certs.Files]*certs.Source
	logins       *login.Service // nil: nobody is asked
	audit        *audit.Log     // likewise
	quotas       *quota.Meter

	life context.Context // of what runs in the background
	end  context.CancelFunc
	runs sync.WaitGroup
}

// open reads the certificates, and makes what checks logins and quotas.
func (p *protection) open() (err error) {
	s := p.config.Security
	p.life, p.end = context.WithCancel(context.Background())
	p.quotas = quota.New(quota.Options{Table: p.permits, Now: p.config.Now, Throttled: p.meter.Throttled})
	if err := p.openCertificates(); err != nil {
		return err
	}
	if !p.config.asksLogins() {
		return nil
	}
	p.audit = audit.New(audit.Options{Now: p.config.Now, Dropped: p.meter.Unaudited})
	p.logins, err = login.New(login.Options{
		AdminPassword: s.AdminPassword, SuperUsers: s.SuperUsers, CertificateNames: s.CertificateNames, OAuth: login.OAuth(s.OAuth),
		Note: p.note, Logger: p.config.Logger, Now: p.config.Now,
		Table: func() *placement.Table {
			if !p.caughtUp.Load() { // an old table may have a user who is gone
				return nil
			}
			return p.table()
		},
	})
	if err != nil {
		return fmt.Errorf("prepare logins: %w", err)
	}
	return nil
}

// close writes the rest of the audit. The doors of clients are closed by then.
func (p *protection) close() {
	if p.end != nil {
		p.end()
		p.runs.Wait()
		if p.logins != nil {
			p.logins.Close()
		}
	}
}

// permits is the users, rules and quotas of now.
func (p *protection) permits() *permit.Table {
	if t := p.table(); t != nil {
		return t.Access
	}
	return nil
}

// forListener is what a door asks of its clients: "kafka", "grpc", "nats" or "http".
func (p *protection) forListener(door string) listener.Security {
	tell := listener.Report(logbuffer.Audited(p.config.Logger).With("door", door), p.config.Now)
	e := listener.Security{Quotas: p.quotas, Rejected: func(remote string, why listener.Reason, err error) {
		p.meter.Rejected(door, string(why))
		tell(remote, why, err)
	}}
	e.PendingBytes = p.config.RequestBytes / int64(len(p.config.doors()))
	if source := p.certificates[p.config.doorNamed(door).files]; source != nil {
		e.TLS = source.Config()
	}
	if p.logins != nil {
		e.Authenticator = p.logins
	}
	return e
}

// guard is a port as a door may have it.
func (p *protection) guard(port broker.Port) broker.Port {
	logins := p.logins
	if logins == nil {
		return port
	}
	return security.NewGuard(port, security.Options{
		Table: p.table, Check: logins.Check, Super: logins.Super, Note: p.note, Now: p.config.Now,
		Logger: logbuffer.Audited(p.config.Logger),
	})
}

// note counts an event, and gives it to the audit.
func (p *protection) note(e audit.Event) {
	switch e.Kind {
	case audit.Login, audit.LoginFailed:
		p.meter.Login(e.Door, e.Kind == audit.Login)
	case audit.Denied:
		p.meter.Denied(e.Door)
	}
	p.audit.Note(e)
}
