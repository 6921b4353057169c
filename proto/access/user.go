package access

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/sha512"
	"fmt"
	"hash"
	"log/slog"

	"github.com/millstream-io/millstream/proto/fault"
)

// Mechanism is a SCRAM mechanism. The numbers are Kafka's.
type Mechanism uint8

// The mechanisms.
const (
	ScramSHA256 Mechanism = iota + 1
	ScramSHA512
)

var mechanisms = map[Mechanism]string{ScramSHA256: "SCRAM-SHA-256", ScramSHA512: "SCRAM-SHA-512"}

// String returns the mechanism's SASL name.
func (m Mechanism) String() string { return wordOf(mechanisms, m) }

// ParseMechanism parses a SASL mechanism name. Error: fault.InvalidRequest.
func ParseMechanism(name string) (Mechanism, error) { return parse(mechanisms, "mechanism", name) }

// Hash returns the mechanism's hash function, nil for one that is not known.
func (m Mechanism) Hash() func() hash.Hash {
	switch m {
	case ScramSHA256:
		return sha256.New
	case ScramSHA512:
		return sha512.New
	}
	return nil
}

// The range of iteration counts for a credential, which is the range that Kafka's clients accept.
const (
	MinIterations     = 4096
	MaxIterations     = 16384
	DefaultIterations = MinIterations
)

// SaltBytes is the size of the salts that NewCredential makes.
const SaltBytes = 24

// Credential is what is stored for a password (RFC 5802). It is not the password, but allows offline guessing, so it prints only
// as its mechanism.
type Credential struct {
	Mechanism  Mechanism
	Iterations int
	Salt       []byte
	StoredKey  []byte
	ServerKey  []byte
}

// NewCredential derives the credential of a password with a new salt. It takes some milliseconds of CPU time. Errors are those of
// Derive.
func NewCredential(m Mechanism, password string, iterations int) (Credential, error) {
	salt := make([]byte, SaltBytes)
	_, _ = rand.Read(salt) // it never fails
	return Derive(m, password, salt, iterations)
}

// Derive is NewCredential for a given salt. As in Kafka, the password's bytes are used without normalization. Errors:
// fault.UnacceptableCredential, and those of Salted.
func Derive(m Mechanism, password string, salt []byte, iterations int) (Credential, error) {
	if err := usable(m, iterations); err != nil {
		return Credential{}, err
	}
	if password == "" {
		return Credential{}, fault.New(fault.UnacceptableCredential, "the password is empty")
	}
	salted, err := pbkdf2.Key(m.Hash(), password, salt, iterations, m.Hash()().Size())
	if err != nil {
		return Credential{}, fault.New(fault.UnacceptableCredential, "no key can be made of the password: %w", err)
	}
	return Salted(m, salted, salt, iterations)
}

// Salted derives the credential of a salted password, which is what Kafka's tools send. Errors: fault.UnsupportedSASLMechanism,
// fault.UnacceptableCredential.
func Salted(m Mechanism, salted, salt []byte, iterations int) (Credential, error) {
	if err := usable(m, iterations); err != nil {
		return Credential{}, err
	}
	stored := m.Hash()()
	if len(salted) != stored.Size() {
		return Credential{}, fault.New(fault.UnacceptableCredential, "a salted password of %s has %d bytes, not %d",
			m, stored.Size(), len(salted))
	}
	stored.Write(m.Sign(salted, []byte("Client Key")))
	return Credential{m, iterations, salt, stored.Sum(nil), m.Sign(salted, []byte("Server Key"))}, nil
}

// Sign returns the HMAC of text. The mechanism must be a known one.
func (m Mechanism) Sign(key, text []byte) []byte {
	mac := hmac.New(m.Hash(), key)
	mac.Write(text)
	return mac.Sum(nil)
}

func usable(m Mechanism, iterations int) error {
	if m.Hash() == nil {
		return fault.New(fault.UnsupportedSASLMechanism, "the mechanism is %s", m).WithHint("take SCRAM-SHA-256 or SCRAM-SHA-512")
	}
	if iterations < MinIterations || iterations > MaxIterations {
		return fault.New(fault.UnacceptableCredential, "%d iterations are not in %d..%d", iterations, MinIterations, MaxIterations)
	}
	return nil
}

// Format implements fmt.Formatter, so that no verb prints the keys.
func (c Credential) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "credential of %s", c.Mechanism)
}

// LogValue implements slog.LogValuer, for the same reason.
func (c Credential) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(c)) }

// User is the non-secret information about a user who has a password.
type User struct {
	Name      string
	Passwords []Password // ascending by mechanism
}

// Password says that a user has a credential.
type Password struct {
	Mechanism  Mechanism
	Iterations int
}

// UserChange changes the credentials of one user atomically. Adding the first credential creates the user, and removing the last
// deletes the user.
type UserChange struct {
	Name   string
	Set    []Credential
	Remove []Mechanism
}
