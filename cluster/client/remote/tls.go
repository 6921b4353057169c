package remote

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"strings"
	"sync/atomic"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/millstream-io/millstream/proto/fault"
)

// WithTLS connects with TLS. A nil configuration, or one without RootCAs, trusts the system's root CAs. The node's certificate
// must name the dialled host, or ServerName. A certificate in the configuration authenticates the client (mTLS).
func WithTLS(c *tls.Config) Option {
	if c == nil {
		c = &tls.Config{}
	}
	return optionFunc(func(o *options) { o.tls = c })
}

// handshake sets up each connection. gRPC flattens handshake errors to text, so the transport keeps the error itself.
type handshake struct {
	credentials.TransportCredentials // the plaintext credentials
	t                                *transport
}

func newHandshake(t *transport) handshake { return handshake{insecure.NewCredentials(), t} }

// Info implements credentials.TransportCredentials.
func (h handshake) Info() credentials.ProtocolInfo {
	if h.t.o.tls != nil {
		return credentials.ProtocolInfo{SecurityProtocol: "tls"}
	}
	return h.TransportCredentials.Info()
}

// Clone implements credentials.TransportCredentials.
func (h handshake) Clone() credentials.TransportCredentials { return h }

// ClientHandshake implements credentials.TransportCredentials.
func (h handshake) ClientHandshake(ctx context.Context, authority string, c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	addr := h.t.addr
	if one, ok := c.(*liveConn); ok {
		addr = one.addr
	}
	if h.t.o.tls == nil {
		if at, ok := c.RemoteAddr().(*net.TCPAddr); h.t.o.login != nil && (!ok || !at.IP.IsLoopback()) {
			return nil, nil, h.t.failed(fault.New(fault.AuthenticationFailed,
				"node %s is not on this machine, and a password or a token is not sent there in plain text", addr).WithHint("connect with TLS"))
		}
		return h.TransportCredentials.ClientHandshake(ctx, authority, c)
	}
	config := h.t.o.tls.Clone()
	config.NextProtos = []string{"h2"}
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(addr)
		if config.ServerName == "" {
			config.ServerName = "localhost"
		}
	}
	secure := tls.Client(c, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		return nil, nil, h.t.failed(tlsError(addr, err))
	}
	info := credentials.TLSInfo{State: secure.ConnectionState()}
	info.SecurityLevel = credentials.PrivacyAndIntegrity
	return &firstReadConn{Conn: secure, t: h.t, addr: addr}, info, nil
}

// firstReadConn is a connection that is waiting for the node's first bytes. With TLS 1.3, only those show whether the client
// certificate was accepted.
type firstReadConn struct {
	net.Conn
	t     *transport
	addr  string
	heard atomic.Bool
}

// Read implements net.Conn.
func (g *firstReadConn) Read(p []byte) (int, error) {
	n, err := g.Conn.Read(p)
	switch {
	case g.heard.Load():
	case n > 0:
		g.heard.Store(true)
	case err != nil:
		err = g.t.failed(tlsError(g.addr, err))
	}
	return n, err
}

// Write implements net.Conn. A node that rejected the certificate has closed the connection. A write error would hide the TLS
// alert, which can still be read.
func (g *firstReadConn) Write(p []byte) (int, error) {
	n, err := g.Conn.Write(p)
	if err != nil && !g.heard.Load() {
		return len(p), nil
	}
	return n, err
}

// failed records why a connection could not be established, and returns the error.
func (t *transport) failed(err error) error {
	t.failure.Store(&err)
	return err
}

// tlsError explains a TLS error, with a hint.
func tlsError(addr string, err error) error {
	refused := fault.New(fault.Unreachable, "no TLS with node %s: %w", addr, err)
	alert, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.As(err, new(tls.RecordHeaderError)):
		return fault.New(fault.Unreachable, "node %s does not speak TLS at this listener: %w", addr, err).
			WithHint("connect without TLS, or check the port")
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return refused.WithHint("give the client the certificate of the CA that signed the node's")
	case errors.As(err, new(x509.HostnameError)):
		return refused.WithHint("connect by a name that the node's certificate has, or give the node one with this name")
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return refused.WithHint("check the node's certificate, and the clock of this machine")
	case alert != nil && alert.Op == "remote error" && strings.Contains(alert.Err.Error(), "certificate"):
		return fault.New(fault.AuthenticationFailed, "node %s has rejected the client's certificate: %w", addr, err).
			WithHint("use one that has not expired, is meant for clients, and is signed by the node's client CA")
	}
	return refused.WithHint("check that this is the gRPC listener of a node, and that it speaks TLS")
}
