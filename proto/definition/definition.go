package definition

// Limits of what the metadata keeps.
const (
	MaxBytes        = 64 << 10 // of one Body
	MaxNameBytes    = 1024     // of a kind, a name, and the name of an owner
	MaxRequestBytes = 4 << 20  // of the definitions of one request, by their Bytes
	MaxTotalBytes   = 16 << 20 // of all of them, likewise
)

// Definition is a user-defined object that all nodes know, such as a SQL stream. It is immutable.
type Definition struct {
	Kind    string // the component that reads Body, such as "sql"
	Name    string // unique within the kind
	Version uint64 // assigned by the metadata; higher than that of every earlier definition
	Body    []byte
	Owner   Owner
}

// Bytes returns what a definition counts against the limits, which is at least its stored size.
func (d Definition) Bytes() int {
	const framing = 64
	return framing + len(d.Kind) + len(d.Name) + len(d.Body) + len(d.Owner.Name) + len(d.Owner.Host)
}

// Owner is the principal whose ACLs apply to what a definition does. The zero Owner is not an authenticated user: it is the
// program itself, or a client of a node without authentication.
type Owner struct {
	Name  string
	Host  string // the address that the request came from
	Life  uint64 // the incarnation of a user stored in the metadata; 0 for all others
	Super bool
}

// Change writes or drops one definition. The changes of a request are atomic.
type Change struct {
	Definition
	Drop bool
	// Expect is the Version that the definition has to have now; 0: there is none.
	Expect uint64
}
