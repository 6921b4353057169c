package nats

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"os"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// doorName is what logins and the audit call this door.
const doorName = "nats"

// lastWord is how long before the lobby closes a connection the door ends it, which can say why.
const lastWord = time.Second

// entry is what a connection brings in from its login.
type entry struct {
	principal *caller.Principal
	options   nats.Connect
	early     []byte // what the client has sent behind its CONNECT
}

// enter takes a connection through TLS and the login, before its writer runs. If that fails, the connection has ended. The
// result is nil then, and at a door without logins.
func (c *conn) enter() *entry {
	until := time.Now().Add(min(c.s.o.ConnectTimeout, listener.LoginTimeout-lastWord))
	ctx, cancel := context.WithDeadline(c.s.life, until)
	defer cancel()
	_ = c.socket.SetDeadline(until)
	if c.ended() { // the deadline may have replaced the one that end has set
		return nil
	}
	greeting := c.s.greeting()
	if _, err := c.nc.Write(nats.AppendInfo(nil, &greeting)); err != nil {
		c.end(CauseClient, nil)
		return nil
	}
	origin := listener.Origin{Door: doorName, Remote: c.remote}
	if c.s.o.Security.TLS != nil {
		if origin.TLS = c.secure(ctx); origin.TLS == nil {
			return nil
		}
	}
	var in *entry
	if c.s.o.Security.Authenticator != nil {
		if in = c.logIn(ctx, origin); in == nil {
			return nil
		}
	}
	if err := listener.Admit(c.socket); errors.Is(err, listener.ErrFull) {
		c.end(CauseLimit, nats.ErrManyConnections)
		return nil
	} else if err != nil {
		c.end(CauseLogin, nil)
		return nil
	}
	_ = c.socket.SetWriteDeadline(time.Time{})
	return in
}

// greeting is the INFO for those who are not let in yet: what clients need to choose their CONNECT, and no name or address. Above
// all not the id of the cluster, with which a stranger could tell the salts that SCRAM makes up from those of users.
func (s *server) greeting() nats.Info {
	i := &s.info
	return nats.Info{
		ServerID: i.ServerID, Version: i.Version, Protocol: i.Protocol, Headers: i.Headers, MaxPayload: i.MaxPayload,
		JetStream: i.JetStream, APILevel: i.APILevel, AuthRequired: i.AuthRequired, TLSRequired: i.TLSRequired, TLSVerify: i.TLSVerify,
	}
}

// secure does the handshake, or ends the connection and returns nil.
func (c *conn) secure(ctx context.Context) *tls.ConnectionState {
	secure, _, err := c.s.o.Security.Secure(ctx, c.socket)
	switch {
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

// logIn finds out who the client is, or ends the connection and returns nil.
func (c *conn) logIn(ctx context.Context, origin listener.Origin) *entry {
	login, early, ok := c.readLogin(origin)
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
	case err != nil: // it may pass, and clients give up on a server that has refused them twice
		c.end(CauseLogin, nil)
	case p == nil:
		c.s.o.Security.Reject(c.remote, listener.NoLogin, nil)
		c.end(CauseLogin, nats.ErrAuthorization)
	default:
		own := *p // the router tells connections apart by it
		return &entry{principal: &own, options: login.Connect, early: early}
	}
	return nil
}

// readLogin reads the CONNECT, and returns what has come behind it. Where there is none, it ends the connection.
func (c *conn) readLogin(origin listener.Origin) (login nats.Login, early []byte, ok bool) {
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
			e.Reject(c.remote, listener.NoLogin, nil)
			c.end(CauseLogin, err)
		case err != nil:
			e.Reject(c.remote, listener.Unreadable, err)
			c.end(CauseMalformed, err)
		case errors.Is(failure, os.ErrDeadlineExceeded) && !c.ended():
			e.Reject(c.remote, listener.Late, nil)
			c.end(CauseTimeout, nats.ErrNoConnect)
		case failure != nil:
			c.end(CauseClient, nil)
		default:
			continue
		}
		return nats.Login{}, nil, false
	}
}

// checkLogin ends the connection if its login is over, and reports whether it goes on.
func (c *conn) checkLogin(p *caller.Principal) bool {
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

// bare is the socket below what the lobby has put around it: only that writes many pieces at once, and can be closed by half.
func bare(c net.Conn) net.Conn {
	if guest, ok := c.(interface{ NetConn() net.Conn }); ok {
		return guest.NetConn()
	}
	return c
}
