package host

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cluster/security/certs"
	"github.com/millstream-io/millstream/proto/fault"
)

// SASL holds the credentials with which a host authenticates. Printing or logging it omits the password.
type SASL struct {
	Mechanism      string // "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512" or "OAUTHBEARER"
	User, Password string

	// Token returns the token for OAUTHBEARER. It is called for each connection, possibly concurrently, and again before a token
	// expires, so it should cache its token while that is valid.
	Token func(ctx context.Context) (string, error)
}

// Format implements fmt.Formatter, so that no verb prints the password.
func (s SASL) Format(f fmt.State, _ rune) { _, _ = fmt.Fprintf(f, "{%s %s}", s.Mechanism, s.User) }

// LogValue implements slog.LogValuer, for the same reason.
func (s SASL) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(s)) }

// problem returns what is wrong with the settings, or "".
func (s SASL) problem() string {
	byToken := strings.EqualFold(s.Mechanism, "OAUTHBEARER")
	switch {
	case s.Mechanism == "" && s.User == "" && s.Password == "" && s.Token == nil:
	case s.mechanism() == nil:
		return fmt.Sprintf("mechanism %q is not PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER", s.Mechanism)
	case byToken && (s.Token == nil || s.User != "" || s.Password != ""):
		return "OAUTHBEARER takes Token, and neither User nor Password"
	case !byToken && (s.Token != nil || s.User == "" || s.Password == ""):
		return s.Mechanism + " takes User and Password, and no Token"
	}
	return ""
}

// mechanism returns nil for an unknown mechanism.
func (s SASL) mechanism() sasl.Mechanism {
	switch strings.ToUpper(s.Mechanism) {
	case "PLAIN":
		return plain.Auth{User: s.User, Pass: s.Password}.AsMechanism()
	case "SCRAM-SHA-256":
		return scram.Auth{User: s.User, Pass: s.Password}.AsSha256Mechanism()
	case "SCRAM-SHA-512":
		return scram.Auth{User: s.User, Pass: s.Password}.AsSha512Mechanism()
	case "OAUTHBEARER":
		return bearer{oauth.Oauth(s.token)}
	}
	return nil
}

func (s SASL) token(ctx context.Context) (oauth.Auth, error) {
	token, err := s.Token(ctx)
	switch {
	case err != nil:
		return oauth.Auth{}, fault.New(fault.LoginUnavailable, "host.Config.SASL.Token: %w", err)
	case token == "":
		return oauth.Auth{}, fault.New(fault.LoginUnavailable, "host.Config.SASL.Token: the token is empty")
	}
	return oauth.Auth{Token: token}, nil
}

// bearer completes the failure exchange of RFC 7628 section 3.2.3, because only then does a broker send its error code and
// reason. franz-go stops earlier, with what looks like a network error.
type bearer struct{ sasl.Mechanism }

// Authenticate implements sasl.Mechanism.
func (b bearer) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	_, first, err := b.Mechanism.Authenticate(ctx, host)
	return &bearerSession{}, first, err
}

type bearerSession struct{ refused bool }

// Challenge implements sasl.Session.
func (s *bearerSession) Challenge(said []byte) (done bool, response []byte, err error) {
	switch {
	case s.refused: // the broker has still sent no error
		return false, nil, kerr.SaslAuthenticationFailed
	case len(said) == 0:
		return true, nil, nil
	}
	s.refused = true
	return false, []byte{1}, nil
}

// TLSFiles names the PEM files for the connections to the cluster.
type TLSFiles struct {
	// CA holds the authorities that sign the cluster's certificates. "" uses those of Config.TLS, or else the system's.
	CA string
	// Cert and Key are the client certificate and key for mTLS; if Key is "", the key is read from Cert. They are read for each
	// connection, so they can be renewed while the host runs.
	Cert, Key string
}

// tlsConfig combines TLS and TLSFiles; nil means plaintext.
func (c Config) tlsConfig() (*tls.Config, error) {
	f := c.TLSFiles
	if f == (TLSFiles{}) {
		return c.TLS, nil
	}
	read, err := certs.Client(certs.ClientFiles{CA: f.CA, Cert: f.Cert, Key: f.Key})
	if err != nil {
		return nil, fmt.Errorf("host.Config.TLSFiles: %w", err)
	}
	with := cmp.Or(c.TLS, read).Clone()
	with.RootCAs = cmp.Or(read.RootCAs, with.RootCAs)
	if f.Cert == "" {
		return with, nil
	}
	var last atomic.Pointer[tls.Certificate]
	last.Store(&read.Certificates[0])
	with.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if now, err := certs.Client(certs.ClientFiles{Cert: f.Cert, Key: f.Key}); err != nil { // also between writes of the two files
			c.Logger.Warn("certificate is not read anew: the one before is used", "err", err)
		} else {
			last.Store(&now.Certificates[0])
		}
		return last.Load(), nil
	}
	return with, nil
}
