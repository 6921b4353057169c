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

// SessionConfig says where visits come in.
type SessionConfig struct {
	Name        string // "grpc" or "http"
	Security    Security
	Connections int    // that are admitted at one time
	Full        func() // is told of one too many; it must not block
}

// Listen gives each connection of l a place in the lobby and a Visit, which Of finds. Closing the result closes l.
func (d SessionConfig) Listen(l net.Listener) net.Listener {
	return sessionListener{d.Security.Listen(sessionConns{l, &d}, d.Connections)}
}

// sessionConns lies below the lobby, so that a visit knows when it is turned away.
type sessionConns struct {
	net.Listener
	door *SessionConfig
}

func (s sessionConns) Accept() (net.Conn, error) {
	c, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	v := &Session{door: s.door, turn: make(chan struct{}, 1), in: make(chan struct{})}
	v.origin = Origin{Door: s.door.Name, Remote: c.RemoteAddr().String()}
	v.life, v.end = context.WithCancel(context.Background())
	return sessionConn{c, v}, nil
}

type sessionConn struct {
	net.Conn
	session *Session
}

func (s sessionConn) Close() error {
	s.session.end()
	return s.Conn.Close()
}

// sessionListener tells each visit its connection as the lobby knows it.
type sessionListener struct{ net.Listener }

func (l sessionListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		SessionOf(c).pendingConn = c
	}
	return c, err
}

// SessionOf finds the visit of a connection that came from Listen, also below TLS or whatever else has a method NetConn. It is nil for
// any other.
func SessionOf(c net.Conn) *Session {
	for {
		switch at := c.(type) {
		case sessionConn:
			return at.session
		case interface{ NetConn() net.Conn }:
			c = at.NetConn()
		default:
			return nil
		}
	}
}

// Session is one connection and its logins. After Begin it is safe for concurrent use.
type Session struct {
	door        *SessionConfig
	pendingConn net.Conn
	origin      Origin
	life        context.Context
	end         context.CancelFunc

	turn  chan struct{} // holds a value while a login is checked
	in    chan struct{} // closed when it is admitted
	admit sync.Once
	told  atomic.Bool // that it has asked without a login

	certificate *caller.Principal // who it has named in Begin

	mu     sync.Mutex
	logins map[digest]login
}

// Begin takes what TLS has found out, nil for plain text. A certificate logs in at once, and where nobody is asked all are let
// in. After an error the connection is the caller's to close.
func (v *Session) Begin(state *tls.ConnectionState) error {
	v.origin.TLS = state
	if v.door.Security.Authenticator == nil {
		return v.letIn()
	}
	if v.certified() {
		v.certificate, _ = v.Login(v.life, nil) // a request is told what is wrong, unless it brings a password
	}
	return nil
}

func (v *Session) certified() bool {
	return v.origin.TLS != nil && len(v.origin.TLS.PeerCertificates) > 0
}

// Context ends when the connection is closed, by whomever.
func (v *Session) Context() context.Context { return v.life }

// In is closed when the connection has left the lobby.
func (v *Session) In() <-chan struct{} { return v.in }

// Admitted reports whether In is closed.
func (v *Session) Admitted() bool {
	select {
	case <-v.in:
		return true
	default:
		return false
	}
}

// Cut closes the connection at once.
func (v *Session) Cut() { _ = v.pendingConn.Close() }

// Outlived closes the connection if its certificate has expired since Begin, and reports that. A refusal would be for good, but
// the client may well have a new one, which it can show only to a new connection.
func (v *Session) Outlived() bool {
	if v.certificate == nil || v.door.Security.Authenticator.Check(v.certificate) == nil {
		return false
	}
	v.Cut()
	return true
}

// letIn takes the connection out of the lobby.
func (v *Session) letIn() error {
	switch err := Admit(v.pendingConn); {
	case errors.Is(err, ErrFull):
		v.door.Full()
		return fault.New(fault.LoginUnavailable, "this door has %d connections, as many as it takes", v.door.Connections).
			WithHint("try again in a moment, or at another member")
	case err != nil:
		return fault.New(fault.LoginUnavailable, "the login has taken too long").WithHint("connect again")
	}
	v.admit.Do(func() {
		close(v.in)
		if v.door.Security.Authenticator != nil {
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
		if without++; v.holds() {
			without = 0
		}
		if without >= graceLooks {
			v.Cut()
		} else if v.life.Err() == nil {
			look.Reset(RecheckInterval)
		}
	})
	context.AfterFunc(v.life, func() { look.Stop() })
}
