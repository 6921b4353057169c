package listener

import (
	"crypto/tls"
	"net"
	"sync"
)

// Limit takes at most connections from l at one time. Further ones are closed at once, instead of waiting unseen, and
// refused runs for each; it must not block. Closing the result closes l.
func Limit(l net.Listener, connections int, refused func(net.Conn)) net.Listener {
	return &limited{Listener: l, taken: make(chan struct{}, connections), refused: refused}
}

type limited struct {
	net.Listener
	taken   chan struct{} // holds a value for each connection
	refused func(net.Conn)
}

// Accept implements net.Listener.
func (l *limited) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		select {
		case l.taken <- struct{}{}:
			return &conn{Conn: c, l: l}, nil
		default:
			l.refused(c)
			_ = c.Close()
		}
	}
}

// conn is a connection that gives its place back once.
type conn struct {
	net.Conn
	l    *limited
	once sync.Once
}

// WriteBuffers writes all of b to a connection, with one system call where the connection can do that. It consumes b.
func WriteBuffers(c net.Conn, b *net.Buffers) (int64, error) {
	for { // package net looks for its own types
		wrapper, wraps := c.(interface{ NetConn() net.Conn })
		if _, secure := c.(*tls.Conn); secure || !wraps { // below TLS it would be plain text
			return b.WriteTo(c)
		}
		c = wrapper.NetConn()
	}
}

// NetConn returns the socket, for what only that can do.
func (c *conn) NetConn() net.Conn { return c.Conn }

// Close implements net.Conn.
func (c *conn) Close() error {
	c.once.Do(func() { <-c.l.taken })
	return c.Conn.Close()
}
