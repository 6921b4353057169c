package cluster

import (
	"context"
	"fmt"
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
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
	certificates map[certs.Files]*certs.Source
	logins       *login.Service // nil: nobody is asked
	audit        *audit.Log     // likewise
	quotas       *quota.Meter

	life context.Context // of what runs in the background
	end  context.CancelFunc
	runs sync.WaitGroup
}

// openSecurity reads the certificates, and makes what checks logins and quotas.
func (m *Member) openSecurity() (err error) {
	p, s, meter := &m.protection, m.config.Security, m.metrics.Security()
	p.life, p.end = context.WithCancel(context.Background())
	p.quotas = quota.New(quota.Options{Table: m.permits, Now: m.config.Now, Throttled: meter.Throttled})
	if err := m.openCertificates(); err != nil {
		return err
	}
	if !m.config.asksLogins() {
		return nil
	}
	p.audit = audit.New(audit.Options{Now: m.config.Now, Dropped: meter.Unaudited})
	p.logins, err = login.New(login.Options{
		AdminPassword: s.AdminPassword, SuperUsers: s.SuperUsers, CertificateNames: s.CertificateNames, OAuth: login.OAuth(s.OAuth),
		Note: m.note, Logger: m.config.Logger, Now: m.config.Now,
		Table: func() *placement.Table {
			if !m.caughtUp.Load() { // an old table may have a user who is gone
				return nil
			}
			return m.table.Load()
		},
	})
	if err != nil {
		return fmt.Errorf("prepare logins: %w", err)
	}
	return nil
}

// closeSecurity writes the rest of the audit. The doors of clients are closed by then.
func (m *Member) closeSecurity() {
	if p := &m.protection; p.end != nil {
		p.end()
		p.runs.Wait()
		if p.logins != nil {
			p.logins.Close()
		}
	}
}

// permits is the users, rules and quotas of now.
func (m *Member) permits() *permit.Table {
	if t := m.table.Load(); t != nil {
		return t.Access
	}
	return nil
}

// entrance is what a door asks of its clients: "kafka", "grpc", "nats" or "http".
func (m *Member) entrance(door string) listener.Security {
	p := &m.protection
	tell := listener.Report(logbuffer.Audited(m.config.Logger).With("door", door), m.config.Now)
	e := listener.Security{Quotas: p.quotas, Rejected: func(remote string, why listener.Reason, err error) {
		m.metrics.Security().Rejected(door, string(why))
		tell(remote, why, err)
	}}
	e.PendingBytes = m.config.RequestBytes / int64(len(m.config.doors()))
	if source := p.certificates[m.config.doorNamed(door).files]; source != nil {
		e.TLS = source.Config()
	}
	if p.logins != nil {
		e.Authenticator = p.logins
	}
	return e
}

// guarded is a port as a door may have it.
func (m *Member) guarded(port broker.Port) broker.Port {
	logins := m.protection.logins
	if logins == nil {
		return port
	}
	return security.NewGuard(port, security.Options{
		Table: m.table.Load, Check: logins.Check, Super: logins.Super, Note: m.note, Now: m.config.Now,
		Logger: logbuffer.Audited(m.config.Logger),
	})
}

// note counts an event, and gives it to the audit.
func (m *Member) note(e audit.Event) {
	switch meter := m.metrics.Security(); e.Kind {
	case audit.Login, audit.LoginFailed:
		meter.Login(e.Door, e.Kind == audit.Login)
	case audit.Denied:
		meter.Denied(e.Door)
	}
	m.protection.audit.Note(e)
}
