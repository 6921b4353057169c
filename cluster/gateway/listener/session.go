package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
)

// RecheckInterval is how often open connections and streams are looked at, for whether their login still holds.
const RecheckInterval = time.Second

// graceLooks is how many looks a connection may be without a login: its client has to hear why, and may bring a new token.
const graceLooks = 3

// SessionOf returns the session of a connection from Limit, also below TLS or another wrapper with a method NetConn. It is nil for a
// connection that has none.
func SessionOf(nc net.Conn) *Session {
	if c := connOf(nc); c != nil {
		return c.session
	}
	return nil
}

// Session is one connection and its logins. After Begin it is safe for concurrent use.
type Session struct {
	limits *Limits
	conn   net.Conn
	origin Origin
	ctx    context.Context
	cancel context.CancelFunc

	checking chan struct{} // holds a value while a login is checked
	admitted chan struct{} // closed when it is admitted
	admit    sync.Once
	told     atomic.Bool // that it has asked without a login

	certificate *caller.Principal // who it has named in Begin

	mu     sync.Mutex
	logins map[digest]login
}

// Begin takes what TLS has found out, nil for plain text. A certificate logs in at once, and where nobody is asked all are let
// in. After an error the connection is the caller's to close.
func (v *Session) Begin(state *tls.ConnectionState) error {
	v.origin.TLS = state
	if v.limits.Security.Authenticator == nil {
		return v.letIn()
	}
	if v.certified() {
		v.certificate, _ = v.Login(v.ctx, nil) // a request is told what is wrong, unless it brings a password
	}
	return nil
}

func (v *Session) certified() bool {
	return v.origin.TLS != nil && len(v.origin.TLS.PeerCertificates) > 0
}

// Context ends when the connection is closed, by whomever.
func (v *Session) Context() context.Context { return v.ctx }

// In is closed when the connection has left the lobby.
func (v *Session) In() <-chan struct{} { return v.admitted }

// Admitted reports whether In is closed.
func (v *Session) Admitted() bool {
	select {
	case <-v.admitted:
		return true
	default:
		return false
	}
}

// Cut closes the connection at once.
func (v *Session) Cut() { _ = v.conn.Close() }

// Outlived closes the connection if its certificate has expired since Begin, and reports that. A refusal would be for good, but
// the client may well have a new one, which it can show only to a new connection.
func (v *Session) Outlived() bool {
	if v.certificate == nil || v.limits.Security.Authenticator.Check(v.certificate) == nil {
		return false
	}
	v.Cut()
	return true
}

// letIn takes the connection out of the lobby.
func (v *Session) letIn() error {
	switch err := Admit(v.conn); {
	case errors.Is(err, ErrFull):
		v.limits.Full(v.conn)
		return fault.New(fault.LoginUnavailable, "this door has %d connections, as many as it takes", v.limits.Connections).
			WithHint("try again in a moment, or at another member")
	case err != nil:
		return fault.New(fault.LoginUnavailable, "the login has taken too long").WithHint("connect again")
	}
	v.admit.Do(func() {
		close(v.admitted)
		if v.limits.Security.Authenticator != nil {
			v.watch()
		}
	})
	return nil
}

// watch closes the connection when it has been without a login for a while.
func (v *Session) watch() {
	v.mu.Lock()
	defer v.mu.Unlock()
	var look *time.Timer
	without := 0
	look = time.AfterFunc(RecheckInterval, func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		without++
		if v.holds() {
			without = 0
		}
		if without >= graceLooks {
			v.Cut()
		} else if v.ctx.Err() == nil {
			look.Reset(RecheckInterval)
		}
	})
	context.AfterFunc(v.ctx, func() { look.Stop() })
}
