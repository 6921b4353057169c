package nats

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// listenerName is this listener's name in authentication and in the audit log.
const listenerName = "nats"

// authDeadlineMargin is how long before the listener's authentication deadline the gateway closes a connection itself, so that it can send
// the reason.
const authDeadlineMargin = time.Second

// authResult is the result of a connection's authentication.
type authResult struct {
	principal *caller.Principal
	options   nats.Connect
	early     []byte // bytes that the client sent after its CONNECT
}

// begin does all that precedes the connection's reader and writer, within a deadline. It returns the result of any authentication.
func (c *conn) begin() *authResult {
	until := time.Now().Add(min(c.s.o.ConnectTimeout, listener.AuthTimeout-authDeadlineMargin))
	_ = c.socket.SetDeadline(until)
	defer func() { _ = c.socket.SetWriteDeadline(time.Time{}) }() // if this fails, so does the next write
	switch {
	case c.ended(): // the deadline may have replaced the one that end has set
	case c.s.o.Security.Enabled():
		return c.enter(until)
	case !c.webSocket || c.upgrade():
		c.sayInfo(c.s.addresses(false))
	}
	return nil
}

// enter performs the handshakes and authentication, before the connection's writer runs. If that fails, the connection is
// closed. It returns nil then, and on a listener without authentication.
func (c *conn) enter(until time.Time) *authResult {
	ctx, cancel := context.WithDeadline(c.s.authCtx, until)
	defer cancel()
	if !c.webSocket && !c.greet() {
		return nil
	}
	origin := listener.Origin{Door: listenerName, Remote: c.remote}
	if c.s.o.Security.TLS != nil {
		if origin.TLS = c.secure(ctx); origin.TLS == nil {
			return nil
		}
	}
	if c.webSocket && (!c.upgrade() || !c.greet()) {
		return nil
	}
	var in *authResult
	if c.s.o.Security.Authenticator != nil {
		if in = c.authenticate(ctx, origin); in == nil {
			return nil
		}
	}
	var user *caller.Principal
	if in != nil {
		user = in.principal
		c.rename(user)
	}
	if err := listener.AdmitAs(c.socket, user); errors.Is(err, listener.ErrFull) {
		c.end(CauseLimit, nats.ErrManyConnections)
		return nil
	} else if err != nil {
		c.end(CauseLogin, nil)
		return nil
	}
	return in
}

// greet sends the first INFO, or closes the connection and returns false.
func (c *conn) greet() bool {
	preAuthInfo := c.s.preAuthInfo()
	if _, err := c.nc.Write(nats.AppendInfo(nil, &preAuthInfo)); err != nil {
		c.end(CauseClient, nil)
		return false
	}
	return true
}

// preAuthInfo returns the INFO for unauthenticated clients: what they need to build their CONNECT, and no name or address. In
// particular it omits the cluster ID, with which an attacker could distinguish SCRAM's fake salts from those of real users.
func (s *server) preAuthInfo() nats.Info {
	i := &s.info
	return nats.Info{
		ServerID: i.ServerID, Version: i.Version, Protocol: i.Protocol, Headers: i.Headers, MaxPayload: i.MaxPayload,
		JetStream: i.JetStream, APILevel: i.APILevel, AuthRequired: i.AuthRequired, TLSRequired: i.TLSRequired, TLSVerify: i.TLSVerify,
	}
}

// secure performs the TLS handshake, or closes the connection and returns nil.
func (c *conn) secure(ctx context.Context) *tls.ConnectionState {
	secure, _, err := c.s.o.Security.Secure(ctx, c.socket)
	switch {
	case errors.Is(err, listener.ErrPlainText) && c.webSocket:
		c.respondHTTP(http.StatusBadRequest, err)
		c.end(CauseLogin, nil)
		return nil
	case errors.Is(err, listener.ErrPlainText):
		c.end(CauseLogin, nats.ErrPlainText)
		return nil
	case err != nil:
		c.end(CauseLogin, nil)
		return nil
	}
	c.nc, c.out.joined = secure, true
	state := secure.ConnectionState()
	return &state
}

// authenticate authenticates the client, or closes the connection and returns nil.
func (c *conn) authenticate(ctx context.Context, origin listener.Origin) *authResult {
	login, early, ok := c.readConnect(origin)
	if !ok {
		return nil
	}
	listener.Progress(c.socket)
	var p *caller.Principal
	var err error
	switch logins, given := c.s.o.Security.Authenticator, login.Credentials; {
	case given.Password != "":
		p, err = logins.Password(ctx, origin, given.User, given.Password)
	case given.Token != "":
		p, err = logins.Token(ctx, origin, given.Token)
	default:
		p, err = logins.Certificate(origin)
	}
	switch {
	case fault.CodeOf(err) == fault.AuthenticationFailed:
		c.end(CauseLogin, nats.ErrAuthorization)
	case err != nil: // may be transient, and clients give up on a server that has rejected them twice
		c.end(CauseLogin, nil)
	case p == nil:
		c.s.o.Security.Reject(c.remote, listener.Unauthenticated, nil)
		c.end(CauseLogin, nats.ErrAuthorization)
	default:
		own := *p // the router distinguishes connections by this pointer
		return &authResult{principal: &own, options: login.Connect, early: early}
	}
	return nil
}

// readConnect reads the CONNECT, and also returns the bytes after it. If there is no CONNECT, it closes the connection.
func (c *conn) readConnect(origin listener.Origin) (login nats.Login, early []byte, ok bool) {
	buffer, filled := make([]byte, smallBytes), 0
	for {
		if filled == len(buffer) {
			buffer = append(buffer, make([]byte, nats.MaxLoginBytes-filled)...)
		}
		n, failure := c.nc.Read(buffer[filled:])
		filled += n
		login, size, err := nats.ParseLogin(buffer[:filled])
		switch e := c.s.o.Security; {
		case size > 0:
			return login, append([]byte(nil), buffer[size:filled]...), true
		case err != nil && origin.TLS == nil && listener.LooksLikeTLS(buffer[:filled]):
			e.Reject(c.remote, listener.SpeaksTLS, nil)
			c.end(CauseLogin, nil)
		case errors.Is(err, nats.ErrAuthorization):
			e.Reject(c.remote, listener.Unauthenticated, nil)
			c.end(CauseLogin, err)
		case err != nil:
			e.Reject(c.remote, listener.Unreadable, err)
			c.end(CauseMalformed, err)
		case errors.Is(failure, os.ErrDeadlineExceeded) && !c.ended():
			e.Reject(c.remote, listener.Late, nil)
			c.end(CauseTimeout, nats.ErrNoConnect)
		case errors.As(failure, &frameError{}):
			e.Reject(c.remote, listener.Unreadable, failure)
			c.end(CauseMalformed, nil)
		case failure != nil:
			c.end(CauseClient, nil)
		default:
			continue
		}
		return nats.Login{}, nil, false
	}
}

// checkCredentials closes the connection if its credentials are no longer valid, and reports whether it stays open.
func (c *conn) checkCredentials(p *caller.Principal) bool {
	switch err := c.s.o.Security.Authenticator.Check(p); {
	case err == nil:
		return true
	case fault.CodeOf(err) == fault.AuthenticationFailed:
		c.end(CauseLogin, nats.ErrLoginOver)
	default:
		c.end(CauseLogin, err)
	}
	return false
}

// bare unwraps the listener's wrapper, because only the underlying socket supports vectored writes and half-close.
func bare(c net.Conn) net.Conn {
	if wrapper, ok := c.(interface{ NetConn() net.Conn }); ok {
		return wrapper.NetConn()
	}
	return c
}
