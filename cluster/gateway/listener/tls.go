package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
)

// ErrPlainText is the error of Secure for a client that does not speak TLS. The connection stays open, so that the gateway can
// send an error in its own protocol.
var ErrPlainText = errors.New("a client without TLS: this listener speaks TLS only")

// Secure does the server's side of the TLS handshake on c, within AuthTimeout, and reports a failure to Rejected. protocols are
// offered by ALPN. With ErrPlainText it returns the first bytes that the client sent, at least 5; later bytes may be lost.
func (e Security) Secure(ctx context.Context, c net.Conn, protocols ...string) (secure *tls.Conn, head []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, AuthTimeout)
	defer cancel()
	first := &firstBytes{Conn: c}
	secure = tls.Server(first, WithProtocols(e.TLS, protocols...))
	err = secure.HandshakeContext(ctx)
	head, first.head, first.over = first.head, nil, true
	switch bad, ok := errors.AsType[tls.RecordHeaderError](err); {
	case err == nil:
		Progress(c)
		return secure, nil, nil
	case ok && bad.Conn != nil:
		e.Reject(c.RemoteAddr().String(), PlainText, ErrPlainText)
		return nil, head, ErrPlainText
	case len(head) > 0 && !errors.Is(err, net.ErrClosed): // a port probe sends nothing, and an eviction is reported already
		e.Reject(c.RemoteAddr().String(), Handshake, err)
	}
	return nil, nil, err
}

// headBytes bounds the first bytes that Secure keeps.
const headBytes = 512

// HandshakeBytes bounds what a client sends for its handshake, which is mostly its certificates: several times the longest chains
// in use. crypto/tls alone would keep a quarter of a megabyte for each pending connection.
const HandshakeBytes = 32 << 10

var errLongHandshake = errors.New("the client's handshake has more than 32 KiB: it should show fewer or smaller certificates")

// firstBytes keeps what is read first, and counts until the handshake is over.
type firstBytes struct {
	net.Conn
	head []byte
	read int
	over bool
}

func (f *firstBytes) Read(p []byte) (int, error) {
	if f.over {
		return f.Conn.Read(p)
	}
	if f.read == HandshakeBytes {
		return 0, errLongHandshake
	}
	n, err := f.Conn.Read(p[:min(len(p), HandshakeBytes-f.read)])
	f.head, f.read = append(f.head, p[:min(n, headBytes-len(f.head))]...), f.read+n
	return n, err
}

// NetConn lets connOf find the limiter's connection.
func (f *firstBytes) NetConn() net.Conn { return f.Conn }

// WithProtocols returns a configuration that offers protocols by ALPN, also after its certificate was reloaded.
func WithProtocols(c *tls.Config, protocols ...string) *tls.Config {
	if len(protocols) == 0 {
		return c
	}
	with := c.Clone()
	with.NextProtos = protocols
	if newest := c.GetConfigForClient; newest != nil {
		with.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			now, err := newest(hello)
			if now != nil {
				now = WithProtocols(now, protocols...)
			}
			return now, err
		}
	}
	return with
}

// LooksLikeTLS reports whether the first bytes of a connection begin a handshake.
func LooksLikeTLS(head []byte) bool {
	return len(head) >= 3 && head[0] == 0x16 && head[1] == 3 && head[2] <= 4
}
