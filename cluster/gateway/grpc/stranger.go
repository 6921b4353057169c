package grpc

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// What is read of a connection before its login. Then it waits for that, in the socket: so windows, streams and the size of
// messages cost nothing here.
const (
	strangerBytes  = 64 << 10 // four times the largest head of a call
	strangerCalls  = 16
	strangerChecks = 2 // calls of the health service that are open at one time
)

// firstOfTLS is the first byte of every handshake.
const firstOfTLS = 0x16

// handshake begins the connections of a door that asks for something.
type handshake struct{ d *door }

// ServerHandshake implements credentials.TransportCredentials. A client without TLS at a door with it gets as far as its calls,
// since only their status reaches people in every language.
func (h handshake) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	e, v := h.d.o.Security, listener.SessionOf(raw)
	stop := context.AfterFunc(h.d.life, func() {
		if !v.Admitted() { // nobody waits for strangers
			v.Cut()
		}
	})
	context.AfterFunc(v.Context(), func() { stop() })
	begun := &peeked{Conn: raw, first: make([]byte, 1)}
	if _, err := io.ReadFull(raw, begun.first); err != nil {
		return nil, nil, io.EOF // a probe of the port, which gRPC passes over in silence
	}
	c := &conn{Conn: begun, visit: v, bytes: strangerBytes}
	var state *tls.ConnectionState
	switch remote, speaksTLS := raw.RemoteAddr().String(), begun.first[0] == firstOfTLS; {
	case e.TLS == nil && speaksTLS:
		e.Reject(remote, listener.SpeaksTLS, nil) // what gRPC sends first tells the client
		return c, c, nil
	case e.TLS != nil && !speaksTLS:
		e.Reject(remote, listener.PlainText, listener.ErrPlainText)
		c.lacksTLS = true
		return c, c, nil
	case speaksTLS:
		secure, _, err := e.Secure(h.d.life, begun, "h2")
		if err != nil {
			return nil, nil, err
		}
		c.Conn, c.secure, state = secure, true, new(secure.ConnectionState())
	}
	return c, c, v.Begin(state)
}

// ClientHandshake implements credentials.TransportCredentials.
func (handshake) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("a door does not dial")
}

// Info implements credentials.TransportCredentials.
func (handshake) Info() credentials.ProtocolInfo { return credentials.ProtocolInfo{} }

// Clone implements credentials.TransportCredentials.
func (h handshake) Clone() credentials.TransportCredentials { return h }

// OverrideServerName implements credentials.TransportCredentials.
func (handshake) OverrideServerName(string) error { return nil }

// peeked is a connection of which the beginning was looked at.
type peeked struct {
	net.Conn
	first []byte
}

func (p *peeked) Read(b []byte) (int, error) {
	if len(p.first) == 0 {
		return p.Conn.Read(b)
	}
	n := copy(b, p.first)
	p.first = p.first[n:]
	return n, nil
}

// NetConn lets the lobby find its guest.
func (p *peeked) NetConn() net.Conn { return p.Conn }

// conn is what gRPC reads of a door that asks for something, and what calls know of their connection.
type conn struct {
	net.Conn
	visit    *listener.Session
	secure   bool
	lacksTLS bool

	// These belong to the one goroutine that reads.
	bytes  int       // that may still be read before the login
	calls  int64     // begun before it
	reader io.Reader // from the login on

	decided atomic.Int64 // calls that were let in or refused
	checks  atomic.Int64 // of health without a login, open now
}

// connOf finds the connection of a call; nil at a door that asks for nothing.
func connOf(ctx context.Context) *conn {
	p, ok := peer.FromContext(ctx)
	if !ok {
		return nil
	}
	c, _ := p.AuthInfo.(*conn)
	return c
}

// AuthType implements credentials.AuthInfo.
func (*conn) AuthType() string { return "millstream" }

// Close implements net.Conn. It never waits: HTTP/2 needs no last word of TLS.
func (c *conn) Close() error {
	c.visit.Cut()
	return nil
}

// Read implements net.Conn. gRPC has no buffer in front of it, since it would make one for every stranger.
func (c *conn) Read(b []byte) (int, error) {
	if c.reader != nil {
		return c.reader.Read(b)
	}
	if c.bytes <= 0 || c.calls >= strangerCalls {
		if err := c.awaitLogin(); err != nil {
			return 0, err
		}
	}
	if c.visit.Admitted() {
		c.reader = c.Conn
		if !c.secure { // TLS has a buffer of its own
			c.reader = bufio.NewReaderSize(c.Conn, ioBuffer)
		}
		return c.reader.Read(b)
	}
	n, err := c.Conn.Read(b[:min(len(b), c.bytes)])
	c.bytes -= n
	return n, err
}

// awaitLogin waits while one of the calls may still bring a login, and a moment longer, for the refusals to arrive.
func (c *conn) awaitLogin() error {
	look := time.NewTicker(listener.RecheckInterval)
	defer look.Stop()
	for {
		hopeless := c.decided.Load() >= c.calls
		select {
		case <-c.visit.In():
			return nil
		case <-c.visit.Context().Done():
			return net.ErrClosed
		case <-look.C:
			if hopeless && !c.visit.Admitted() {
				return errors.New("no call has logged in")
			}
		}
	}
}

// countCall runs on the goroutine that reads, for each call. It refuses none: gRPC would keep the timer of its deadline, which
// may be years away.
func countCall(ctx context.Context, _ *tap.Info) (context.Context, error) {
	c := connOf(ctx)
	c.calls++
	if c.calls == 1 && !c.lacksTLS {
		listener.Progress(c.Conn)
	}
	return ctx, nil
}
