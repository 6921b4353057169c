package probe

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
)

// maxResponseBytes bounds one message of a gateway.
const maxResponseBytes = 64 << 10

// conn is the connection of one probe.
type conn struct {
	socket *net.TCPConn
	out    net.Conn // socket, or TLS above it
	in     *bufio.Reader

	tls, authenticates bool // what the listener requires
}

func newConn(socket *net.TCPConn, tls, authenticates bool) *conn {
	return &conn{socket: socket, out: socket, in: bufio.NewReader(socket), tls: tls, authenticates: authenticates}
}

// secure does the TLS handshake if the listener has TLS, and offers protocols by ALPN. It shows no certificate: listeners take
// connections without one, and ask for other credentials then.
func (c *conn) secure(protocols ...string) error {
	if !c.tls {
		return nil
	}
	// The peer is this process, and nothing secret is sent. Its certificate names the advertised host, not the dialled one.
	secure := tls.Client(c.socket, &tls.Config{InsecureSkipVerify: true, NextProtos: protocols})
	if err := secure.Handshake(); err != nil {
		return fmt.Errorf("TLS handshake: %w", err)
	}
	c.out = secure
	c.in.Reset(secure)
	return nil
}

func (c *conn) send(b []byte) error {
	_, err := c.out.Write(b)
	return err
}

// ask sends a request, and reads the first n bytes of the response.
func (c *conn) ask(request []byte, n int) ([]byte, error) {
	if err := c.send(request); err != nil {
		return nil, err
	}
	return c.read(n)
}

func (c *conn) read(n int) ([]byte, error) {
	if n < 0 || n > maxResponseBytes {
		return nil, fmt.Errorf("the response announces %d bytes", n)
	}
	b := make([]byte, n)
	_, err := io.ReadFull(c.in, b)
	return b, err
}

// finish lets the gateway close first. Closing with unread bytes would reset the connection, and a gateway logs that. Errors change
// nothing: the request was answered.
func (c *conn) finish() {
	if secure, ok := c.out.(*tls.Conn); ok {
		_ = secure.CloseWrite()
	}
	_ = c.socket.CloseWrite()
	_, _ = io.CopyN(io.Discard, c.socket, maxResponseBytes)
}
