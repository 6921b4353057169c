package caller

import "time"

// Who is the origin of a request. Doors fill it in; authorisation and quotas look at it.
type Who struct {
	ClientID string
	Remote   string // remote address, or "local"

	// Principal is nil where nobody has logged in. It does not travel between members: the first one decides.
	Principal *Principal `json:"-"`
}

// Principal is who has proved at a door who they are. It never changes.
type Principal struct {
	Name    string    // without "User:"
	Host    string    // the IP address that the connection comes from
	Door    string    // "kafka", "grpc", "nats" or "http"
	Method  string    // a mechanism of SASL, "password", "token" or "certificate"
	Super   bool      // needs no rule
	Life    uint64    // of a user of the metadata: permit.User.Life; 0 for all others
	Expires time.Time // of a token or a certificate; zero: never
}

// Local is who asks from inside the member's process.
func Local(clientID string) Who { return Who{ClientID: clientID, Remote: "local"} }
