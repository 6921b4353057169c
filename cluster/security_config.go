package cluster

// Security configures TLS and authentication for the client listeners. The zero value requires nothing, which suits loopback.
// Authentication is on if AdminPassword, a ClientCA or an OAuth issuer is set: then every listener requires it, and a user may do
// what ACLs allow. Code in the node's own process needs no authentication.
type Security struct {
	// TLS is for all listeners.
	TLS TLS

	// KafkaTLS, GRPCTLS, NATSTLS, HTTPTLS and PostgresTLS are for one listener each. What they leave empty is taken from TLS.
	// NATSTLS is also that of Config.NATSWebSocket.
	KafkaTLS, GRPCTLS, NATSTLS, HTTPTLS, PostgresTLS TLS

	// AdminPassword is the password of the user "admin", who needs no ACL and creates the other users. It belongs to the node and
	// is not stored: give all nodes the same.
	AdminPassword string

	// SuperUsers names other users who need no ACL, without "User:".
	SuperUsers []string

	// CertificateNames maps a client certificate (mTLS) to a user, with rules as in Kafka's ssl.principal.mapping.rules
	// (KIP-371). The first matching rule applies. Without rules the user is the whole subject, such as "CN=orders,O=shop".
	CertificateNames []string

	// OAuth lets clients authenticate with tokens (OIDC).
	OAuth OAuth
}

// TLS names PEM files. They are read again when they change, and open connections continue.
type TLS struct {
	Cert     string // the certificate, followed by those of its issuers
	Key      string // its key
	ClientCA string // the CAs whose certificates clients may authenticate with (mTLS)
	Off      bool   // this listener has no TLS, which is allowed on loopback
}

// OAuth configures which tokens are trusted: JSON Web Tokens of one issuer.
type OAuth struct {
	Issuer   string // its URL, as tokens name it; empty: no tokens
	Audience string // the audience that tokens must name
	Keys     string // the URL or file of its keys (JWKS); empty uses OIDC discovery
	Claim    string // the claim that names the user; empty is "sub"

	// AllowNoAudience also accepts tokens without the claim aud. Those that have it must still name Audience, which may then be
	// empty.
	AllowNoAudience bool

	CA      string // the PEM file of the CAs of the issuer's certificate; empty: the system's
	Proxy   string // the proxy for fetching keys over https, as in HTTPS_PROXY; empty: none
	NoProxy string // the hosts that are reached without it, as in NO_PROXY
}
