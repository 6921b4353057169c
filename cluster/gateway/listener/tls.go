package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
)

// ErrPlainText is the error of Secure for a client that does not speak TLS. The connection is open then, so that the door can
// tell it so in its own protocol.
var ErrPlainText = errors.New("a client without TLS: this door speaks TLS only")

// Secure does the server's half of the handshake on c, within LoginTimeout, and tells Rejected if it fails. protocols are those of
// ALPN. Beside ErrPlainText it returns the first bytes that the client has sent, at least 5; what it sent after them may be lost.
func (e Security) Secure(ctx context.Context, c net.Conn, protocols ...string) (secure *tls.Conn, head []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, LoginTimeout)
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
	case len(head) > 0 && !errors.Is(err, net.ErrClosed): // a probe of the port says nothing, and the lobby has told of its own
		e.Reject(c.RemoteAddr().String(), Handshake, err)
	}
	return nil, nil, err
}

// headBytes bounds what Secure keeps of the beginning.
const headBytes = 512

// HandshakeBytes bounds what a client sends for its handshake, which is mostly its certificates: several times the longest chains in
// use. crypto/tls alone would keep a quarter of a megabyte for each who waits in the lobby.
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

// NetConn lets the lobby find its guest.
func (f *firstBytes) NetConn() net.Conn { return f.Conn }

// WithProtocols returns a configuration that offers protocols by ALPN, also after its certificate was exchanged.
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
