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

// RecheckInterval is how often open connections and streams check that their authentication is still valid.
const RecheckInterval = time.Second

// graceChecks is how many rechecks a connection survives without a valid authentication: its client must receive the error, and
// may send a new token.
const graceChecks = 3

// SessionOf returns the session of a connection from Limit, also below TLS or another wrapper with a method NetConn. It is nil for a
// connection that has none.
func SessionOf(nc net.Conn) *Session {
	if c := connOf(nc); c != nil {
		return c.session
	}
	return nil
}

// Session is the authentication state of one connection. After Begin it is safe for concurrent use.
type Session struct {
	limits *Limits
	conn   net.Conn
	origin Origin
	ctx    context.Context
	cancel context.CancelFunc

	checking chan struct{} // holds a value while credentials are checked
	admitted chan struct{} // closed when it is admitted
	admit    sync.Once
	reported atomic.Bool // a request without credentials has been reported

	certificate *caller.Principal // the principal of the client certificate, from Begin

	mu     sync.Mutex
	logins map[digest]authResult
}

// Begin takes the result of the TLS handshake, nil for plaintext. A client certificate authenticates at once, and without an
// Authenticator every connection is admitted. After an error the caller closes the connection.
func (v *Session) Begin(state *tls.ConnectionState) error {
	v.origin.TLS = state
	if v.limits.Security.Authenticator == nil {
		return v.admitConn(nil)
	}
	if v.certified() {
		v.certificate, _ = v.Login(v.ctx, nil) // a later request gets the error, unless it has other credentials
	}
	return nil
}

func (v *Session) certified() bool {
	return v.origin.TLS != nil && len(v.origin.TLS.PeerCertificates) > 0
}

// Context ends when the connection is closed, for any reason.
func (v *Session) Context() context.Context { return v.ctx }

// In returns a channel that is closed when the connection is admitted.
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

// Abort closes the connection at once.
func (v *Session) Abort() { _ = v.conn.Close() }

// CloseIfExpired closes the connection if its certificate has expired since Begin, and reports whether it did. An authentication error
// would be final for the client, but it may have a new certificate, which it can present only on a new connection.
func (v *Session) CloseIfExpired() bool {
	if v.certificate == nil || v.limits.Security.Authenticator.Check(v.certificate) == nil {
		return false
	}
	v.Abort()
	return true
}

// admitConn admits the connection.
func (v *Session) admitConn(p *caller.Principal) error {
	switch err := AdmitAs(v.conn, p); {
	case errors.Is(err, ErrFull):
		v.limits.Full(v.conn)
		return fault.New(fault.LoginUnavailable, "this listener has reached its limit of %d connections", v.limits.Connections).
			WithHint("try again in a moment, or at another node")
	case err != nil:
		return fault.New(fault.LoginUnavailable, "authentication has taken too long").WithHint("connect again")
	}
	v.admit.Do(func() {
		close(v.admitted)
		if v.limits.Security.Authenticator != nil {
			v.watch()
		}
	})
	return nil
}

// watch closes the connection once it has had no valid authentication for graceChecks rechecks.
func (v *Session) watch() {
	v.mu.Lock()
	defer v.mu.Unlock()
	var recheck *time.Timer
	without := 0
	recheck = time.AfterFunc(RecheckInterval, func() {
		v.mu.Lock()
		defer v.mu.Unlock()
		without++
		if v.anyValid() {
			without = 0
		}
		if without >= graceChecks {
			v.Abort()
		} else if v.ctx.Err() == nil {
			recheck.Reset(RecheckInterval)
		}
	})
	context.AfterFunc(v.ctx, func() { recheck.Stop() })
}
