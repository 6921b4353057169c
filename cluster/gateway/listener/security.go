package listener

import (
	"context"
	"crypto/tls"
	"net/netip"

	"github.com/millstream-io/millstream/cluster/caller"
)

// Security is what one door asks of its clients. The zero value asks nothing.
type Security struct {
	TLS           *tls.Config   // nil: plain text. It follows the files by itself. A door that needs ALPN adds it with WithProtocols.
	Authenticator Authenticator // nil: nobody is asked
	Quotas        Quotas        // nil: nobody is slowed down

	// PendingBytes is the memory for those who wait for their login. Zero means enough for MaxPending of them.
	PendingBytes int64

	// Rejected is told of each connection that is turned away before a login was tried. It must not block. May be nil.
	Rejected func(remote string, why Reason, err error)
}

// Enabled reports whether a client needs a TLS handshake or authentication before it is admitted.
func (e Security) Enabled() bool { return e.TLS != nil || e.Authenticator != nil }

// Reject reports a rejected connection to Rejected. err may be nil.
func (e Security) Reject(remote string, why Reason, err error) {
	if e.Rejected != nil {
		e.Rejected(remote, why, err)
	}
}

// Origin is where a login comes from.
type Origin struct {
	Door   string               // "kafka", "grpc", "nats" or "http"
	Remote string               // "host:port"
	TLS    *tls.ConnectionState // nil: plain text
}

// Host is the IP address of Remote, empty where it has none.
func (o Origin) Host() string {
	at, err := netip.ParseAddrPort(o.Remote)
	if err != nil {
		return ""
	}
	return at.Addr().Unmap().WithZone("").String()
}

// Network names whoever has the address: one machine has a whole /64 of IPv6. It is empty where Host is.
func (o Origin) Network() string {
	host := o.Host()
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is6() {
		return netip.PrefixFrom(ip, 64).Masked().String()
	}
	return host
}

// Private reports whether nobody on the network can read along, so that a password or a token may be sent as it is.
func (o Origin) Private() bool {
	host, err := netip.ParseAddr(o.Host())
	return o.TLS != nil || err == nil && host.IsLoopback()
}

// Authenticator finds out who somebody is. It notes each success and failure for the audit, so a door asks once for a connection, not
// for each request. It is safe for concurrent use. A refusal is fault.AuthenticationFailed, with a message for the client that is
// the same for a wrong name and a wrong password; what may pass, such as a member that starts, is fault.LoginUnavailable.
type Authenticator interface {
	// Mechanisms lists those of SASL that are offered to an origin.
	Mechanisms(o Origin) []string
	// Begin begins a login by SASL. Error: fault.UnsupportedSASLMechanism.
	Begin(o Origin, mechanism string) (SASLSession, error)
	// Password checks a name and a password. It may block, for its turn to compute.
	Password(ctx context.Context, o Origin, user, password string) (*caller.Principal, error)
	// Token checks a bearer token. It may block, for the keys of its issuer.
	Token(ctx context.Context, o Origin, token string) (*caller.Principal, error)
	// Certificate is who the verified certificate of the origin names; nil without an error where it has shown none.
	Certificate(o Origin) (*caller.Principal, error)
	// Check says whether a login still holds: it has not expired, and its user was not deleted. It is cheap, and does not block.
	Check(p *caller.Principal) error
}

// SASLSession is one login by SASL, for one goroutine.
type SASLSession interface {
	// Step answers a message of the client. The login is over with a principal or an error. It may block, as Password does.
	Step(ctx context.Context, message []byte) (answer []byte, p *caller.Principal, err error)
}
