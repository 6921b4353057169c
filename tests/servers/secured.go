package servers

import (
	"testing"

	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/tests/harness"
)

// Secured is the second listener of a server, which has TLS and requires authentication.
type Secured struct {
	Address        string // 127.0.0.1:port
	CA             string // PEM
	User, Password string
}

// Secure finds the port of a second listener, and writes ca.pem, server.pem and server.key into the server's folder.
func (s *Server) Secure(t testing.TB) Secured {
	t.Helper()
	authority, err := certs.NewAuthority("of a test")
	if err != nil {
		t.Fatal(err)
	}
	pair, err := authority.Server("127.0.0.1")
	if err != nil {
		t.Fatal(err)
	}
	listener := Secured{Address: harness.FreeAddress(t), CA: string(authority.Pair().Cert), User: "ada", Password: "no-secret-of-anybody"}
	s.Write(t, "ca.pem", listener.CA)
	s.Write(t, "server.pem", string(pair.Cert))
	s.Write(t, "server.key", string(pair.Key))
	return listener
}
