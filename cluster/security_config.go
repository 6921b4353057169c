package cluster

// Security says what the doors ask of clients. The zero value asks nothing, which is for loopback. Authenticator are on where
// AdminPassword, a ClientCA or an OAuth issuer is set: then every door asks, and a user may do what rules allow. Code in the
// member's own process is never asked.
type Security struct {
	// TLS is for all doors.
	TLS TLS

	// KafkaTLS, GRPCTLS, NATSTLS and HTTPTLS are for one door each. What they leave empty is taken from TLS.
	KafkaTLS, GRPCTLS, NATSTLS, HTTPTLS TLS

	// AdminPassword is that of the user "admin", who needs no rule and makes the other users. It is the member's own, and not
	// stored: give all members the same.
	AdminPassword string

	// SuperUsers names others who need no rule, without "User:".
	SuperUsers []string

	// CertificateNames says which user a client's certificate names: rules as in Kafka's ssl.principal.mapping.rules, of which the
	// first that fits counts. None means the whole subject, such as "CN=orders,O=shop".
	CertificateNames []string

	// OAuth lets clients log in with tokens.
	OAuth OAuth
}

// TLS names files in PEM. They are read again when they change, and open connections go on.
type TLS struct {
	Cert     string // the certificate, and after it those of its issuers
	Key      string // its key
	ClientCA string // those who sign the certificates that clients may log in with
	Off      bool   // one door stays without TLS, which it may on loopback
}

// OAuth says whose tokens are believed: JSON Web Tokens of one issuer.
type OAuth struct {
	Issuer   string // its URL, as tokens name it; empty: no tokens
	Audience string // what tokens must be meant for
	Keys     string // the URL or file of its keys (JWKS); empty asks the issuer where they are
	Claim    string // that names the user; empty is "sub"

	// AllowNoAudience also takes tokens without the claim aud. Those that have it must still name Audience, which may then be empty.
	AllowNoAudience bool

	CA      string // the PEM file of those who sign the certificate of the issuer; empty: whom the system trusts
	Proxy   string // through which keys are fetched over https, as in HTTPS_PROXY; empty: none
	NoProxy string // the hosts that are reached without it, as in NO_PROXY
}
