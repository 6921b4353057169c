package caller

import "time"

// Who is the caller of a request. Gateways fill it in; authorization and quotas read it.
type Who struct {
	ClientID string
	Remote   string // remote address, or "local"

	// Principal is nil without authentication. It is not sent between nodes: the first node authorizes the request.
	Principal *Principal `json:"-"`
}

// Principal is an identity that a listener has authenticated. It is immutable.
type Principal struct {
	Name    string    // without "User:"
	Host    string    // the IP address that the connection comes from
	Door    string    // the gateway: "kafka", "grpc", "nats", "http" or "postgres"
	Method  string    // a SASL mechanism, "password", "token" or "certificate"
	Super   bool      // a super user, who needs no ACL
	Life    uint64    // the incarnation of a user in the metadata (permit.User.Life); 0 for all others
	Expires time.Time // of a token or a certificate; zero: never
}

// Local returns the caller for a request from inside the node's process.
func Local(clientID string) Who { return Who{ClientID: clientID, Remote: "local"} }
