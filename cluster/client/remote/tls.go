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

// WithTLS connects with TLS. Nil, or a configuration without RootCAs, trusts the authorities of the system. The member's
// certificate must name the host that is dialled, or ServerName. A certificate in the configuration logs the client in.
func WithTLS(c *tls.Config) Option {
	if c == nil {
		c = &tls.Config{}
	}
	return optionFunc(func(o *options) { o.tls = c })
}

// handshake begins each connection. gRPC makes a text of what goes wrong there, so the transport keeps the error itself.
type handshake struct {
	credentials.TransportCredentials // those of plain text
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
	if one, ok := c.(*pulse); ok {
		addr = one.addr
	}
	if h.t.o.tls == nil {
		if at, ok := c.RemoteAddr().(*net.TCPAddr); h.t.o.login != nil && (!ok || !at.IP.IsLoopback()) {
			return nil, nil, h.t.failed(fault.New(fault.AuthenticationFailed,
				"member %s is not on this machine, and a password or a token is not sent there in plain text", addr).WithHint("connect with TLS"))
		}
		return h.TransportCredentials.ClientHandshake(ctx, authority, c)
	}
	config := h.t.o.tls.Clone()
	config.NextProtos = []string{"h2"}
	if config.ServerName == "" {
		if config.ServerName, _, _ = net.SplitHostPort(addr); config.ServerName == "" {
			config.ServerName = "localhost"
		}
	}
	secure := tls.Client(c, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		return nil, nil, h.t.failed(tlsRefusal(addr, err))
	}
	info := credentials.TLSInfo{State: secure.ConnectionState()}
	info.SecurityLevel = credentials.PrivacyAndIntegrity
	return &greeted{Conn: secure, t: h.t, addr: addr}, info, nil
}

// greeted is a connection that waits for the member's first word. With TLS 1.3 only that tells what became of the client's
// certificate.
type greeted struct {
	net.Conn
	t     *transport
	addr  string
	heard atomic.Bool
}

// Read implements net.Conn.
func (g *greeted) Read(p []byte) (int, error) {
	n, err := g.Conn.Read(p)
	switch {
	case g.heard.Load():
	case n > 0:
		g.heard.Store(true)
	case err != nil:
		err = g.t.failed(tlsRefusal(g.addr, err))
	}
	return n, err
}

// Write implements net.Conn. A member that has refused the certificate has closed the connection: an error here would hide why,
// which is there to be read.
func (g *greeted) Write(p []byte) (int, error) {
	n, err := g.Conn.Write(p)
	if err != nil && !g.heard.Load() {
		return len(p), nil
	}
	return n, err
}

// failed keeps why a connection did not come about, and returns it.
func (t *transport) failed(err error) error {
	t.failure.Store(&err)
	return err
}

// tlsRefusal says what has gone wrong with TLS.
func tlsRefusal(addr string, err error) error {
	refused := fault.New(fault.Unreachable, "no TLS with member %s: %w", addr, err)
	alert, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.As(err, new(tls.RecordHeaderError)):
		return fault.New(fault.Unreachable, "member %s does not speak TLS at this door: %w", addr, err).
			WithHint("connect without TLS, or check the port")
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return refused.WithHint("give the client the certificate of the authority (CA) that has signed the member's")
	case errors.As(err, new(x509.HostnameError)):
		return refused.WithHint("connect by a name that the member's certificate has, or give the member one with this name")
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return refused.WithHint("check the member's certificate, and the clock of this machine")
	case alert != nil && alert.Op == "remote error" && strings.Contains(alert.Err.Error(), "certificate"):
		return fault.New(fault.AuthenticationFailed, "member %s has refused the client's certificate: %w", addr, err).
			WithHint("take one that has not expired, is meant for clients, and is signed by the member's client CA")
	}
	return refused.WithHint("check that this is the gRPC door of a member, and that it speaks TLS")
}
