package grpc

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// Limits on a connection before it authenticates. Further bytes wait in the socket, so windows, streams and message sizes cost no
// memory here.
const (
	preAuthBytes  = 64 << 10 // four times the largest headers of a call
	preAuthCalls  = 16
	preAuthChecks = 2 // concurrent calls of the health service

	preAuthRequestBytes = 1 << 10 // of such a call, which is charged for the length that it announces
)

// firstOfTLS is the first byte of every TLS handshake.
const firstOfTLS = 0x16

// handshake begins the connections.
type handshake struct{ d *door }

// secure does the handshake at a listener with TLS or authentication. A plaintext client at a TLS listener may still make calls, which
// fail: a call's status is the only error that clients in every language show to their users.
func (h handshake) secure(raw net.Conn) (*conn, error) {
	e, v := h.d.o.Security, listener.SessionOf(raw)
	stop := context.AfterFunc(h.d.life, func() {
		if !v.Admitted() { // shutdown does not wait for pending connections
			v.Abort()
		}
	})
	context.AfterFunc(v.Context(), func() { stop() })
	begun := &peeked{Conn: raw, first: make([]byte, 1)}
	if _, err := io.ReadFull(raw, begun.first); err != nil {
		return nil, io.EOF // a port probe; gRPC does not log io.EOF
	}
	c := &conn{Conn: begun, session: v, bytes: preAuthBytes}
	var state *tls.ConnectionState
	switch remote, speaksTLS := raw.RemoteAddr().String(), begun.first[0] == firstOfTLS; {
	case e.TLS == nil && speaksTLS:
		e.Reject(remote, listener.SpeaksTLS, nil) // the first bytes that gRPC sends make the client fail
		return c, nil
	case e.TLS != nil && !speaksTLS:
		e.Reject(remote, listener.PlainText, listener.ErrPlainText)
		c.lacksTLS = true
		return c, nil
	case speaksTLS:
		secure, _, err := e.Secure(h.d.life, begun, "h2")
		if err != nil {
			return nil, err
		}
		c.Conn, c.secure, state = secure, true, new(secure.ConnectionState())
	}
	return c, v.Begin(state)
}

// ClientHandshake implements credentials.TransportCredentials.
func (handshake) ClientHandshake(context.Context, string, net.Conn) (net.Conn, credentials.AuthInfo, error) {
	return nil, nil, errors.New("a gateway does not dial")
}

// Info implements credentials.TransportCredentials.
func (handshake) Info() credentials.ProtocolInfo { return credentials.ProtocolInfo{} }

// Clone implements credentials.TransportCredentials.
func (h handshake) Clone() credentials.TransportCredentials { return h }

// OverrideServerName implements credentials.TransportCredentials.
func (handshake) OverrideServerName(string) error { return nil }

// peeked is a connection whose first byte has been read, and is returned again.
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

// NetConn lets package listener find its own connection.
func (p *peeked) NetConn() net.Conn { return p.Conn }

// conn is a connection of a listener with TLS or authentication.
type conn struct {
	net.Conn
	session  *listener.Session
	secure   bool
	lacksTLS bool

	// Only the reading goroutine uses these.
	bytes    int       // that may still be read before authentication
	calls    int64     // begun before authentication
	reader   io.Reader // after authentication
	buffered io.Reader // becomes reader, unless there is TLS

	decided atomic.Int64 // calls that were admitted or rejected
	checks  atomic.Int64 // unauthenticated health calls that are open now
}

// connOf returns the connection of a call; nil at a listener without TLS and authentication.
func connOf(ctx context.Context) *conn {
	return flowOf(ctx).secured
}

// Close implements net.Conn. It never waits: HTTP/2 does not need TLS's close_notify.
func (c *conn) Close() error {
	c.session.Abort()
	return nil
}

// Read implements net.Conn.
func (c *conn) Read(b []byte) (int, error) {
	if c.reader != nil {
		return c.reader.Read(b)
	}
	if c.bytes <= 0 || c.calls >= preAuthCalls {
		if err := c.awaitAuth(); err != nil {
			return 0, err
		}
	}
	if c.session.Admitted() {
		c.reader = c.Conn
		if !c.secure { // TLS has a buffer of its own
			c.reader = c.buffered
		}
		return c.reader.Read(b)
	}
	n, err := c.Conn.Read(b[:min(len(b), c.bytes)])
	c.bytes -= n
	return n, err
}

// awaitAuth waits while one of the calls may still authenticate, and a moment longer, so that their errors reach the client.
func (c *conn) awaitAuth() error {
	look := time.NewTicker(listener.RecheckInterval)
	defer look.Stop()
	for {
		hopeless := c.decided.Load() >= c.calls
		select {
		case <-c.session.In():
			return nil
		case <-c.session.Context().Done():
			return net.ErrClosed
		case <-look.C:
			if hopeless && !c.session.Admitted() {
				return errors.New("no call has authenticated")
			}
		}
	}
}

// countCall runs on the reading goroutine for each call.
func (c *conn) countCall() {
	c.calls++
	if c.calls == 1 && !c.lacksTLS {
		listener.Progress(c.Conn)
	}
}
