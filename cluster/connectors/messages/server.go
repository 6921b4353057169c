package messages

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

// Timeout is the timeout for one response of the external system.
const Timeout = 30 * time.Second

// Scheme is a URL scheme of a server.
type Scheme struct {
	Name string
	Port string // the default
	TLS  bool
}

// Server is the address and TLS configuration of a server.
type Server struct {
	Address string      // host:port
	TLS     *tls.Config // nil: none
}

// ParseServer parses a URL that is the setting key of c, or part of it. Problems do not reveal the URL.
func ParseServer(c connect.Config, key, text string, schemes ...Scheme) (Server, []connect.Problem) {
	u, err := url.Parse(strings.TrimSpace(text))
	var forms []string
	for _, scheme := range schemes {
		forms = append(forms, scheme.Name+"://host:"+scheme.Port)
		switch {
		case err != nil || u.Scheme != scheme.Name || u.Hostname() == "":
		case u.User != nil:
			return Server{}, connect.Problemf(key, "has credentials in it, which everybody would see: give them in their own settings")
		case strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "":
			return Server{}, connect.Problemf(key, "takes nothing after the port")
		default:
			if u.Port() != "" {
				scheme.Port = u.Port()
			}
			return NewServer(c, net.JoinHostPort(u.Hostname(), scheme.Port), scheme.TLS)
		}
	}
	return Server{}, connect.Problemf(key, "takes %s", strings.Join(forms, " or "))
}

// NewServer returns the server at host:port. Certificates without TLS are a problem, because the user believes that the
// connection is secure.
func NewServer(c connect.Config, address string, secure bool) (Server, []connect.Problem) {
	if !secure {
		for _, k := range connect.TLSKeys() {
			if c[k.Name] != "" {
				return Server{}, connect.Problemf(k.Name, "is set, but the connection is to be made without TLS: ask for TLS, or leave it out")
			}
		}
		return Server{Address: address}, nil
	}
	config, problems := c.TLS()
	if problems != nil {
		return Server{}, problems
	}
	config.ServerName, _, _ = net.SplitHostPort(address)
	return Server{address, config}, nil
}

// Dial connects through the task, and performs the TLS handshake if TLS is configured.
func (s Server) Dial(ctx context.Context, t connect.Task) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	conn, err := t.Dial(ctx, "tcp", s.Address)
	if err != nil || s.TLS == nil {
		return conn, err
	}
	secured := tls.Client(conn, s.TLS)
	if err := secured.HandshakeContext(ctx); err != nil {
		_ = conn.Close()
		return nil, fmt.Errorf("TLS with %s: %w", s.Address, err)
	}
	return secured, nil
}

// Interrupt closes conn if ctx ends before the returned function is called. It is for clients whose calls take no context.
func Interrupt(ctx context.Context, conn net.Conn) func() {
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	return func() { stop() }
}

// AuthKeys returns the settings for password authentication and TLS.
func AuthKeys() []connect.Key {
	return append([]connect.Key{
		{Name: "username", Doc: "the user to authenticate as"},
		{Name: "password", Type: connect.Secret, Doc: "the password of username"},
	}, connect.TLSKeys()...)
}
