package listener

import (
	"context"
	"crypto/tls"
	"net/netip"

	"github.com/millstream-io/millstream/cluster/caller"
)

// Security is what one listener requires of its clients. The zero value requires nothing.
type Security struct {
	TLS           *tls.Config   // nil: plaintext. It picks up reloaded certificates. WithProtocols adds ALPN.
	Authenticator Authenticator // nil: no authentication
	Quotas        Quotas        // nil: no throttling

	// PendingBytes is the memory for pending (unauthenticated) connections. Zero means enough for MaxPending of them.
	PendingBytes int64

	// Room is the memory that admitted connections share with other listeners, and ConnBytes what each takes of it. Both may be zero.
	Room      *Room
	ConnBytes int64

	// Rejected is called for each connection that is rejected before it has tried to authenticate. It must not block. May be nil.
	Rejected func(remote string, why Reason, err error)

	// Limited is called once by Limit, with a function by which the node's health reads the slots. Neither blocks. May be nil.
	Limited func(read func() Occupancy)
}

// Enabled reports whether a client needs a TLS handshake or authentication before it is admitted.
func (e Security) Enabled() bool { return e.TLS != nil || e.Authenticator != nil }

// Reject reports a rejected connection to Rejected. err may be nil.
func (e Security) Reject(remote string, why Reason, err error) {
	if e.Rejected != nil {
		e.Rejected(remote, why, err)
	}
}

// Origin is where an authentication attempt comes from.
type Origin struct {
	Door   string               // the gateway: "kafka", "grpc", "nats", "http" or "postgres"
	Remote string               // "host:port"
	TLS    *tls.ConnectionState // nil: plaintext

	// User is set by a protocol that names the user before SASL, as PostgreSQL's does. SCRAM then ignores the name in its messages.
	User string
}

// Host is the IP address of Remote, empty where it has none.
func (o Origin) Host() string {
	at, err := netip.ParseAddrPort(o.Remote)
	if err != nil {
		return ""
	}
	return at.Addr().Unmap().WithZone("").String()
}

// Network identifies the client's machine: its IPv4 address, or its IPv6 /64, all of which one machine may have. It is empty if
// Host is.
func (o Origin) Network() string {
	host := o.Host()
	if ip, err := netip.ParseAddr(host); err == nil && ip.Is6() {
		return netip.PrefixFrom(ip, 64).Masked().String()
	}
	return host
}

// Private reports whether the connection is encrypted or on loopback, so that a password or a token may be sent in the clear.
func (o Origin) Private() bool {
	host, err := netip.ParseAddr(o.Host())
	return o.TLS != nil || err == nil && host.IsLoopback()
}

// Authenticator verifies credentials. It audits each success and failure, so a gateway calls it once for a connection, not for
// each request. It is safe for concurrent use. Bad credentials are fault.AuthenticationFailed, with the same message for a wrong
// name and a wrong password. A temporary failure, such as a node that is starting, is fault.LoginUnavailable.
type Authenticator interface {
	// Mechanisms lists the SASL mechanisms that are offered to an origin.
	Mechanisms(o Origin) []string
	// Begin begins a SASL authentication. Error: fault.UnsupportedSASLMechanism.
	Begin(o Origin, mechanism string) (SASLSession, error)
	// Password checks a name and a password. It may block, because few key derivations run at a time.
	Password(ctx context.Context, o Origin, user, password string) (*caller.Principal, error)
	// Token checks a bearer token. It may block while the issuer's keys are fetched.
	Token(ctx context.Context, o Origin, token string) (*caller.Principal, error)
	// Certificate returns the principal of the origin's verified client certificate (mTLS); nil and no error if there is none.
	Certificate(o Origin) (*caller.Principal, error)
	// Check returns an error if an authentication is no longer valid: it has expired, or its user was deleted. It is cheap, and
	// does not block.
	Check(p *caller.Principal) error
}

// SASLSession is one SASL authentication, for one goroutine.
type SASLSession interface {
	// Step responds to a message of the client. The authentication ends with a principal or an error. It may block, as Password
	// does.
	Step(ctx context.Context, message []byte) (answer []byte, p *caller.Principal, err error)
}
