package definition

// Limits of what the metadata keeps.
const (
	MaxBytes        = 64 << 10 // of one Body
	MaxNameBytes    = 1024     // of a kind, a name, and the name of an owner
	MaxRequestBytes = 4 << 20  // of the definitions of one request, by their Bytes
	MaxTotalBytes   = 16 << 20 // of all of them, likewise
)

// Definition is something that a user has defined and that all members know: a stream of SQL, say. It never changes.
type Definition struct {
	Kind    string // who reads Body, such as "sql"
	Name    string // unique within the kind
	Version uint64 // given by the metadata: above that of every definition that was written before
	Body    []byte
	Owner   Owner
}

// Bytes is what a definition counts against the limits: at least what it takes when it is stored.
func (d Definition) Bytes() int {
	const framing = 64
	return framing + len(d.Kind) + len(d.Name) + len(d.Body) + len(d.Owner.Name) + len(d.Owner.Host)
}

// Owner is whose rights count for what a definition does. The zero Owner is nobody who has logged in: the program itself, or a client of
// a member without logins.
type Owner struct {
	Name  string
	Host  string // the address that they asked from
	Life  uint64 // of a user of the metadata; 0 for all others
	Super bool
}

// Change writes or drops one definition. All changes of a request are made, or none.
type Change struct {
	Definition
	Drop bool
	// Expect is the Version that the definition has to have now; 0: there is none.
	Expect uint64
}
